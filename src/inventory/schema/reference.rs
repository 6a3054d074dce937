//! The table as docs/reference/inventory.md.

use std::fmt::Write as _;

use textwrap::{WordSeparator, WordSplitter};

use super::secrets::SOURCE;
use super::{Field, INVENTORY, Kind, Word};
use crate::inventory::limits;
use crate::message::ToMessage;

/// The longest line of prose, in characters.
const LINE: usize = 100;

/// The longest text in a cell of a table, in characters. What is longer goes on below the table.
const CELL: usize = 200;

/// The reference of all keys, in Markdown. The committed docs/reference/inventory.md is held against it by a test.
pub fn reference() -> String {
    let mut out = String::from(
        "# Inventory reference

<!-- Generated from src/inventory/schema/ by `UPDATE=1 cargo test --test offline inventory::`. Do not edit. -->

The inventory is a YAML file that describes one cluster. This page lists all of its keys.

The smallest inventory names the cluster, its nodes and the VIP:

```yaml
cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
```

Every node then runs all services. `nodes[].roles` assigns the services to different hosts, and
`balancer` or `vip: none` replaces the VIP. The directory `inventories/` has a commented example of
each common topology.

## Values

| Type | Notation |
|---|---|
| Boolean | `on` or `off`; `yes`, `no`, `true` and `false` are also accepted |
| Size | `512kB`, `16MB`, `2GB` (multiples of 1024), or a number of bytes |
| Duration | `30s`, `15min`, `1.5h`, `1d`, or a number of seconds; `m` means minutes, except for a key that allows more than 30 days |
| List | `[a, b]`, a single value, or text with commas or line breaks between the items; entries with a `name` may also be a mapping from names to entries, like Patroni's `slots` |
| Path | A relative path starts at the directory of the inventory |

Numbers and Boolean values may be quoted. An unknown key is an error, and templates such as
`{{ name }}` are not expanded. [Changes](changes.md) lists the impact of changing each key on a
running cluster.

Some names from Patroni, etcd, HAProxy and keepalived are also accepted, such as `scope`,
`patroni.ttl`, `postgresql.pg_hba` and `haproxy.maxconn`.

## Names

A role or database may have any name that PostgreSQL accepts: 1 to 63 bytes of UTF-8, without
control characters. The name is used exactly as written, so `Sales` and `sales` differ. The password
of the role `my app` has the key `\"role_my app\"` in the secrets file. Parameter names are not
case-sensitive.

## Anchors

YAML anchors, aliases and merge keys are expanded. Top-level keys that begin with `x-` are ignored,
so they can hold shared values:

```yaml
x-web: &web
  parameters: {statement_timeout: 30s}
postgresql:
  roles:
    - {name: shop, <<: *web}
    - {name: blog, <<: *web}
```

Anchors are not allowed in the secrets file. Quote each password there, because `&`, `*`, `!` and
`#` have a special meaning at the beginning of a YAML value.

## Encodings

The inventory and the secrets file may be in UTF-8, UTF-16, Shift_JIS (CP932) or EUC-JP. EUC-JP is
recognized only if the file contains kana. In any other encoding, only comments may contain
characters outside ASCII. `quorate secrets add` and `quorate secrets rotate` keep the file's
encoding.

",
    );
    size_limits(&mut out);
    // Writing to a String can't fail.
    let _ =
        writeln!(out, "## Top-level keys\n\nA key that only holds other keys has its own section below, and no row.\n");
    let mut described = Vec::new();
    table(&mut out, INVENTORY, "", &mut described);
    for field in INVENTORY {
        groups(&mut out, field, field.key, &mut described);
    }
    out.push_str("## Secret sources\n\nA source is a mapping with exactly one of these keys.\n\n");
    table(&mut out, SOURCE, "", &mut described);
    out
}

/// The long descriptions that the page already has, each with the path of its key.
type Described = Vec<(String, String)>;

fn is_source(kind: &Kind) -> bool {
    matches!(kind, Kind::Section(fields) if fields.iter().any(|field| field.key == "env_file"))
}

/// Returns whether a key only holds other keys. Its description is then under its heading, and it has no row.
fn is_section(field: &Field) -> bool {
    matches!(field.kind, Kind::Section(_)) && !is_source(&field.kind)
}

fn size_limits(out: &mut String) {
    let _ = writeln!(
        out,
        "## Limits

These size limits apply to the inventory and to the secrets file. They allow 5,000 roles and 5,000
databases, each with up to three parameters.

| Item | Limit |
|---|---|
| File size | {} MiB |
| Keys, values, lists and mappings, with aliases expanded | {} |
| Keys in one mapping | {} |
| Text, with aliases expanded | {} MiB |
| Levels of nesting | {} |
",
        limits::FILE_BYTES >> 20,
        limits::VALUES,
        limits::KEYS,
        limits::EXPANDED_BYTES >> 20,
        limits::DEPTH,
    );
}

/// A table for every group below a key.
fn groups(out: &mut String, field: &Field, path: &str, described: &mut Described) {
    let (fields, path) = match field.kind {
        _ if is_source(&field.kind) => return,
        Kind::Section(fields) | Kind::Short(_, fields) => (fields, path.to_owned()),
        Kind::List(Kind::Section(fields) | Kind::Short(_, fields)) => (*fields, format!("{path}[]")),
        _ => return,
    };
    let _ = writeln!(out, "## `{path}`\n");
    if is_section(field) {
        paragraph(out, field.doc.to_message().english());
    }
    // The description of `ssh` refers to the table of `nodes[].ssh`.
    if path != "ssh" {
        table(out, fields, &path, described);
    }
    for field in fields {
        groups(out, field, &format!("{path}.{}", field.key), described);
    }
}

fn table(out: &mut String, fields: &[Field], path: &str, described: &mut Described) {
    out.push_str("| Key | Type | Default | Example | Description |\n|---|---|---|---|---|\n");
    let mut paragraphs = String::new();
    for field in fields.iter().filter(|field| !is_section(field)) {
        let default = match field.default {
            _ if field.key == "vip" => "**required** without `balancer`".to_owned(),
            _ if field.required => "**required**".to_owned(),
            "" => String::new(),
            text if text.starts_with('(') => text.trim_matches(['(', ')']).to_owned(),
            text => format!("`{text}`"),
        };
        let example = if field.example.is_empty() { String::new() } else { format!("`{}`", field.example) };
        let mut doc = field.doc.to_message().english().to_owned();
        if let Some((_, first)) = described.iter().find(|(text, _)| *text == doc) {
            doc = format!("See `{first}`.");
        } else if doc.len() > CELL {
            described.push((doc.clone(), format!("{path}.{}", field.key)));
        }
        let (cell, rest) = parted(&doc);
        let _ = writeln!(out, "| `{}` | {} | {default} | {example} | {cell} |", field.key, takes(&field.kind));
        if !rest.is_empty() {
            paragraph(&mut paragraphs, &format!("**`{}`.** {rest}", field.key));
        }
    }
    out.push('\n');
    out.push_str(&paragraphs);
}

/// Splits a text that is too long for a cell after its first sentence.
fn parted(doc: &str) -> (&str, &str) {
    if doc.chars().count() <= CELL {
        return (doc, "");
    }
    let (first, rest) = doc.split_at(doc.find(". ").map_or(doc.len(), |dot| dot + 1));
    (first, rest.trim_start())
}

/// Writes a paragraph, wrapped at [`LINE`].
fn paragraph(out: &mut String, text: &str) {
    let options = textwrap::Options::new(LINE)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation);
    let _ = writeln!(out, "{}\n", textwrap::fill(text, options.break_words(false)));
}

fn takes(kind: &Kind) -> String {
    let what = kind.what();
    let name = what.english().trim_start_matches("an ").trim_start_matches("a ");
    match kind {
        _ if is_source(kind) => "[source](#secret-sources)".to_owned(),
        Kind::Bool => "Boolean".to_owned(),
        Kind::Integer(1, 65_535) => "port".to_owned(),
        Kind::Integer(min, max) if min == max => min.to_string(),
        Kind::Integer(min, max) => format!("{min} to {max}"),
        Kind::Seconds(min, max) | Kind::Bytes(min, max) => {
            format!("{name}, {} to {}", kind.number(*min), kind.number(*max))
        }
        Kind::Choice(choices, _) => choices.iter().map(|choice| format!("`{choice}`")).collect::<Vec<_>>().join(", "),
        Kind::Short(key, _) => format!("`{key}` or mapping"),
        Kind::List(item) => format!("list: {}", takes(item)),
        Kind::Text(Word::Object) => "[name](#names)".to_owned(),
        _ => name.to_owned(),
    }
}
