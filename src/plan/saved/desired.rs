//! The text that is hashed into the field `desired` of a saved plan.
//!
//! Plans of earlier releases contain its checksum, so it must not change, even if the types are renamed. New inputs
//! belong in [`super::fingerprint`].

use std::fmt::Write as _;

use serde_json::json;

use crate::cluster::Version;
use crate::component::{Account, Desired, Directory, Program, Service};

/// Returns the text. It depends on secrets, so only its salted checksum may be stored.
pub(super) fn text(desired: &Desired) -> String {
    let mut text = String::new();
    for (name, node) in &desired.nodes {
        for file in &node.files {
            let (sum, mode) = (file.content.sha256(), file.mode);
            let _ = writeln!(text, "{name} {} {} {} {mode:o} {sum}", file.path, file.owner, file.group);
        }
        let [packages, masked] = [&node.packages, &node.masked].map(|names| list(names, |name| quoted(name)));
        let _ = writeln!(
            text,
            "{name} ({packages}, {}, {})",
            list(&node.accounts, account),
            list(&node.directories, directory)
        );
        let _ =
            writeln!(text, "{name} ({}, {}, {masked})", list(&node.programs, program), list(&node.services, service));
    }
    let _ = writeln!(text, "{}", desired.dcs);
    for (name, statements) in &desired.roles {
        let _ = writeln!(text, "{name} {}", statements.sha256());
    }
    text
}

fn account(account: &Account) -> String {
    format!("Account {{ name: {}, home: {} }}", quoted(&account.name), quoted(&account.home))
}

fn directory(directory: &Directory) -> String {
    let [path, owner, group] = [&directory.path, &directory.owner, &directory.group].map(|text| quoted(text));
    format!("Directory {{ path: {path}, owner: {owner}, group: {group}, mode: {} }}", directory.mode)
}

fn program(program: &Program) -> String {
    format!(
        "Program {{ component: {}, method: {}, version: {}, interpreter: {}, root: {}, links: {} }}",
        capitalized(program.component.as_str()),
        capitalized(program.method.as_str()),
        version(program.version),
        option(program.interpreter.as_deref().map(quoted)),
        quoted(&program.root),
        list(&program.links, |(link, target)| format!("({}, {})", quoted(link), quoted(target))),
    )
}

fn service(service: &Service) -> String {
    let (component, unit) = (capitalized(service.component.as_str()), quoted(&service.unit));
    format!("Service {{ component: {component}, unit: {unit}, version: {} }}", option(service.version.map(version)))
}

fn version(version: Version) -> String {
    let written = version.to_string();
    let numbers: Vec<&str> = written.split('.').chain(["0"; 2]).take(3).collect();
    format!("Version {{ numbers: [{}], shown: {} }}", numbers.join(", "), written.split('.').count())
}

fn list<T>(items: &[T], text: impl Fn(&T) -> String) -> String {
    format!("[{}]", items.iter().map(text).collect::<Vec<_>>().join(", "))
}

fn option(text: Option<String>) -> String {
    text.map_or_else(|| "None".to_owned(), |text| format!("Some({text})"))
}

fn quoted(text: &str) -> String {
    json!(text).to_string()
}

fn capitalized(word: &str) -> String {
    word.chars().take(1).map(|first| first.to_ascii_uppercase()).chain(word.chars().skip(1)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{ComponentName, InstallMethod, NodeName};
    use crate::component::DesiredNode;

    #[test]
    fn the_text_is_the_one_that_earlier_releases_hashed() {
        let (component, version, word) = (ComponentName::Etcd, Version::parse("3.6").unwrap(), str::to_owned);
        let links = vec![(word("/l"), word("t"))];
        let node = DesiredNode {
            packages: vec![word("a"), word("b")],
            accounts: vec![Account { name: word("u"), home: word("/h") }],
            directories: vec![Directory { path: word("/d"), owner: word("u"), group: word("g"), mode: 0o700 }],
            programs: vec![Program {
                component,
                method: InstallMethod::Source,
                version,
                interpreter: None,
                root: word("/r"),
                links,
            }],
            services: vec![Service { version: Some(version), ..Service::of(component) }],
            ..DesiredNode::default()
        };
        let desired = Desired { nodes: [(NodeName::new("db01").unwrap(), node)].into(), ..Desired::default() };
        let expected = r#"db01 (["a", "b"], [Account { name: "u", home: "/h" }], [Directory { path: "/d", owner: "u", group: "g", mode: 448 }])
db01 ([Program { component: Etcd, method: Source, version: Version { numbers: [3, 6, 0], shown: 2 }, interpreter: None, root: "/r", links: [("/l", "t")] }], [Service { component: Etcd, unit: "etcd.service", version: Some(Version { numbers: [3, 6, 0], shown: 2 }) }], [])
null
"#;
        assert_eq!(text(&desired), expected);
    }
}
