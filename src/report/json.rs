//! Writes the JSON lines of `--json`. The records are described in `docs/reference/json.md`.

use std::io::Write;
use std::path::Path;

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::Invocation;

/// Raised in its first number when a reader of the former form would misread.
const FORMAT_VERSION: &str = "1.0";

/// A writer of JSON lines.
pub struct JsonLines<W: Write> {
    out: W,
    invocation: Invocation,
    /// The record that ends the output unless another record follows. It waits for the exit code.
    closing: Option<Map<String, Value>>,
    /// Whether the last record is a `result` or an `error`.
    is_closed: bool,
}

impl<W: Write> JsonLines<W> {
    /// Begins with the version record.
    ///
    /// # Errors
    /// The I/O error of the stream.
    pub fn begin(out: W, command: &str) -> std::io::Result<Self> {
        Self::begin_with_inventory(out, command, None)
    }

    /// Begins with a version record that names the inventory.
    ///
    /// # Errors
    /// The I/O error of the stream.
    pub fn begin_with_inventory(out: W, command: &str, inventory: Option<&Path>) -> std::io::Result<Self> {
        let mut lines = Self { out, invocation: Invocation::default(), closing: None, is_closed: false };
        let version = json!({
            "format_version": FORMAT_VERSION,
            "quorate": env!("CARGO_PKG_VERSION"),
            "command": command,
            "inventory": inventory.map(Path::to_string_lossy),
        });
        lines.record("version", &version)?;
        Ok(lines)
    }

    /// Completes the commands in remedies and hints with the options of this invocation.
    #[must_use]
    pub fn completing(self, invocation: Invocation) -> Self {
        Self { invocation, ..self }
    }

    /// Writes one record of that type.
    ///
    /// # Errors
    /// The I/O error of the stream.
    pub fn record(&mut self, kind: &str, fields: &impl Serialize) -> std::io::Result<()> {
        self.tagged(&typed(kind, fields)?)
    }

    /// Writes one record that carries its own type.
    ///
    /// # Errors
    /// The I/O error of the stream.
    pub fn tagged(&mut self, record: &impl Serialize) -> std::io::Result<()> {
        if let Some(closing) = self.closing.take() {
            self.tagged(&closing)?;
        }
        let mut record = serde_json::to_value(record).map_err(std::io::Error::other)?;
        complete(&self.invocation, &mut record, false);
        self.is_closed = matches!(record.get("type").and_then(Value::as_str), Some("result" | "error"));
        writeln!(self.out, "{record}")
    }

    /// Holds back the command's last record, so that [`finish`](Self::finish) can add the exit code to it.
    ///
    /// # Errors
    /// The fields cannot be serialized.
    pub fn closing(&mut self, kind: &str, fields: &impl Serialize) -> std::io::Result<()> {
        self.closing = Some(typed(kind, fields)?);
        Ok(())
    }

    /// Ends the output with a record that has the exit code.
    ///
    /// # Errors
    /// The I/O error of the stream.
    pub fn finish(&mut self, exit: u8) -> std::io::Result<()> {
        match self.closing.take() {
            Some(mut closing) => {
                closing.insert("exit".to_owned(), exit.into());
                self.tagged(&closing)
            }
            None if self.is_closed => Ok(()),
            None => self.record("result", &json!({"exit": exit})),
        }
    }
}

fn typed(kind: &str, fields: &impl Serialize) -> std::io::Result<Map<String, Value>> {
    let mut record = Map::new();
    record.insert("type".to_owned(), Value::from(kind));
    if let Value::Object(fields) = serde_json::to_value(fields).map_err(std::io::Error::other)? {
        record.extend(fields);
    }
    Ok(record)
}

/// Completes the commands in the fields that give advice. Other fields hold data, such as log lines, and are not changed.
fn complete(invocation: &Invocation, value: &mut Value, is_advice: bool) {
    match value {
        Value::String(text) if is_advice => *text = invocation.complete(text),
        Value::Array(items) => items.iter_mut().for_each(|item| complete(invocation, item, is_advice)),
        Value::Object(fields) => {
            let is_finding = fields.contains_key("remedy");
            for (name, field) in fields {
                let is_advice = matches!(name.as_str(), "remedy" | "hints" | "help" | "detail" | "missing");
                complete(invocation, field, is_advice || (is_finding && name == "text"));
            }
        }
        _ => {}
    }
}
