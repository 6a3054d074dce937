//! The source code of the node program.

macro_rules! modules {
    ($($name:literal,)*) => {
        &[$((concat!("quorate_node.", $name), include_str!(concat!("../../node/quorate_node/", $name, ".py")))),*]
    };
}

/// The modules that run on a host, by name.
pub const MODULES: &[(&str, &str)] = modules![
    "certificates",
    "etcd",
    "etcd_control",
    "haproxy",
    "haproxy_control",
    "job_runner",
    "jobs",
    "network",
    "patroni",
    "patroni_child",
    "patroni_control",
    "postgresql",
    "probe",
    "process",
    "rehearsal",
    "rest",
    "serve",
    "shell",
    "systemd",
    "tls",
    "unprivileged",
];

/// The code that imports these modules from memory.
pub const LOADER: &str = include_str!("../../node/quorate_node/loader.py");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_module_is_embedded() {
        for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/node/quorate_node")).unwrap() {
            let file = entry.unwrap().file_name().into_string().unwrap();
            let Some(name) = file.strip_suffix(".py").filter(|name| !["__init__", "loader", "messages"].contains(name))
            else {
                continue;
            };
            assert!(
                MODULES.iter().any(|(module, _)| *module == format!("quorate_node.{name}")),
                "add {name} to MODULES"
            );
        }
    }
}
