//! PostgreSQL's own word on its parameters, and whether a wanted value is the one it runs with.

use serde_json::Value;

use super::normalized;
use crate::cluster::quantity;

/// A row of `pg_settings`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Guc {
    /// The name in lower case.
    pub name: String,
    /// The value it runs with, in units of `unit`.
    pub setting: String,
    /// The unit of a bare number: `8kB`, `ms` …; empty if it has none.
    pub unit: String,
    /// `bool`, `integer`, `real`, `enum`, `string`.
    pub kind: String,
    /// Whether only a start of the server takes a new value over.
    pub postmaster: bool,
    /// Where the value comes from, in PostgreSQL's words: `configuration file`, `command line`, `database` …
    pub source: String,
    /// What it has where nothing sets it; `None` from a server that was not asked for that.
    pub boot: Option<String>,
    /// Whether the running value comes from `postgresql.conf`, which Patroni writes, and not from another configuration file.
    pub from_main_file: bool,
}

impl Guc {
    /// Reads the fields name, setting, unit, vartype, context, source, `boot_val` and sourcefile of `pg_settings`.
    pub fn of(mut fields: impl Iterator<Item = String>) -> Option<(String, Self)> {
        let mut field = || fields.next();
        let (name, setting, unit, kind, context, source) = (field()?, field()?, field()?, field()?, field()?, field()?);
        let boot = field();
        let from_main_file = field().is_some_and(|file| file.ends_with("/postgresql.conf"));
        // PostgreSQL spells a few with capitals (`TimeZone`), and an inventory none.
        let name = name.to_lowercase();
        Some((
            name.clone(),
            Self { name, setting, unit, kind, postmaster: context == "postmaster", source, boot, from_main_file },
        ))
    }

    /// The value as an operator writes it: `64MB`, `15min`.
    pub fn shown(&self) -> String {
        let plain = || format!("{}{}", self.setting, self.unit);
        let (Ok(number), Some((units, own))) = (self.setting.parse::<f64>(), quantity::units(&self.unit)) else {
            return plain();
        };
        // -1 and 0 mean something of their own.
        if number <= 0.0 {
            return self.setting.clone();
        }
        // Nobody writes microseconds: 0.5ms stays as it is.
        let usual = units.iter().filter(|(name, _)| *name != "us");
        let mut counts = usual.map(|(name, size)| (name, number * own / quantity::float(*size)));
        let whole = counts.find(|(_, count)| count.fract() == 0.0);
        whole.map_or_else(plain, |(name, count)| format!("{count}{name}"))
    }

    /// Whether the server runs with that value already, however it is written.
    pub fn runs_with(&self, wanted: &Value) -> bool {
        self.is_as(&plain(wanted))
    }

    /// Returns whether the running value matches `wanted`, allowing for normalized values and computed ones (`wal_buffers: -1`).
    pub fn is_as(&self, wanted: &str) -> bool {
        let chooses = matches!(self.source.as_str(), "override" | "default");
        self.same(&self.setting, wanted)
            || normalized::matches(self, wanted)
            || (chooses && self.boot.as_ref().is_some_and(|boot| !boot.is_empty() && self.same(boot, wanted)))
    }

    /// Whether the value is only what a session of ours begins with, by its role or database: it says nothing of the server.
    pub fn is_of_session(&self) -> bool {
        self.source.contains("database") || self.source.contains("user")
    }

    /// Whether the server has read it in its file, where Patroni writes what nobody gives it otherwise.
    pub fn is_of_file(&self) -> bool {
        self.source == "configuration file"
    }

    /// Whether two texts are the same value of this parameter.
    pub fn same(&self, one: &str, other: &str) -> bool {
        match self.kind.as_str() {
            "bool" => truth(one) == truth(other),
            "integer" | "real" => match (self.number(one), self.number(other)) {
                (Some(one), Some(other)) => (one - other).abs() <= other.abs() * 1e-9,
                _ => one == other,
            },
            "enum" => choice(one) == choice(other),
            _ if self.name == "client_encoding" => encoding(one) == encoding(other),
            _ => one == other,
        }
    }

    /// Whether the wanted value is smaller than the running one; `None` where that can't be said.
    pub fn shrinks_to(&self, wanted: &Value) -> Option<bool> {
        let wanted = self.number(&plain(wanted))?;
        Some(wanted < self.setting.parse::<f64>().ok()?)
    }

    /// A value in this parameter's own unit.
    pub(super) fn number(&self, text: &str) -> Option<f64> {
        quantity::number(text, self.kind == "integer", &self.unit)
    }
}

/// PostgreSQL ignores case and punctuation in the name of an encoding: `utf8` is `UTF-8`.
fn encoding(name: &str) -> String {
    name.replace(|letter: char| !letter.is_alphanumeric(), "").to_lowercase()
}

/// One of several words for the same choice. `on` is also what `wal_compression` takes for its first method.
fn choice(text: &str) -> String {
    match text.to_ascii_lowercase().as_str() {
        "debug" => "debug2".to_owned(),
        "pglz" => "on".to_owned(),
        word => truth(word).map_or_else(|| word.to_owned(), |on| if on { "on" } else { "off" }.to_owned()),
    }
}

/// Reads a Boolean parameter value as PostgreSQL does.
pub fn truth(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "on" | "t" | "tr" | "tru" | "true" | "y" | "ye" | "yes" | "1" => Some(true),
        "of" | "off" | "f" | "fa" | "fal" | "fals" | "false" | "n" | "no" | "0" => Some(false),
        _ => None,
    }
}

/// A setting as text, without the quotes of JSON.
pub fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_compared_as_postgresql_means_them() {
        let guc = |setting: &str, unit: &str, kind: &str| Guc {
            name: String::new(),
            setting: setting.to_owned(),
            unit: unit.to_owned(),
            kind: kind.to_owned(),
            postmaster: true,
            source: String::new(),
            boot: None,
            from_main_file: false,
        };
        for (setting, unit, kind, wanted, same) in [
            ("16384", "8kB", "integer", Value::from("128MB"), true),
            ("16384", "8kB", "integer", Value::from(16384), true),
            ("16384", "8kB", "integer", Value::from("129MB"), false),
            ("900", "s", "integer", Value::from("15min"), true),
            ("32", "16MB", "integer", Value::from("512MB"), true),
            ("100", "", "integer", Value::from("100"), true),
            ("0.9", "", "real", Value::from(0.9), true),
            ("on", "", "bool", Value::from(true), true),
            ("off", "", "bool", Value::from("no"), true),
            ("off", "", "bool", Value::from("on"), false),
            ("replica", "", "enum", Value::from("REPLICA"), true),
            ("a", "", "string", Value::from("A"), false),
        ] {
            assert_eq!(guc(setting, unit, kind).runs_with(&wanted), same, "{setting}{unit} and {wanted}");
        }
        for (setting, unit, shown) in [
            ("16384", "8kB", "128MB"),
            ("3072", "kB", "3MB"),
            ("900", "s", "15min"),
            ("1", "ms", "1ms"),
            ("-1", "ms", "-1"),
            ("0", "kB", "0"),
            ("replica", "", "replica"),
            ("100", "", "100"),
        ] {
            assert_eq!(guc(setting, unit, "integer").shown(), shown);
        }
        let chosen = Guc { source: "override".to_owned(), boot: Some("-1".to_owned()), ..guc("512", "8kB", "integer") };
        assert!(chosen.runs_with(&Value::from(-1)) && !chosen.runs_with(&Value::from("8MB")));
        let set = Guc { source: "configuration file".to_owned(), ..chosen };
        assert!(!set.runs_with(&Value::from(-1)));
        assert_eq!(guc("100", "", "integer").shrinks_to(&Value::from(99)), Some(true));
        assert_eq!(guc("16384", "8kB", "integer").shrinks_to(&Value::from("1GB")), Some(false));
        assert_eq!(guc("x", "", "string").shrinks_to(&Value::from("y")), None);
    }
}
