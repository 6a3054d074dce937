//! Generates `node/quorate_node/protocol.py` from the Rust types, so that mypy checks the node program against them.
//!
//! The generators for JSON Schema would add a derive macro to the product, and their Python needs packages that the hosts lack.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a type that cannot be translated is a failure")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use syn::{Attribute, Fields, GenericArgument, Item, PathArguments, Type};

use crate::inventory::corpus::recorded;

/// The results of health queries for which the node program declares a type. They are defined in `src/health/`.
const HEALTH_TYPES: [&str; 8] =
    ["CertificateFault", "Claimants", "QueryResult", "Rejoin", "RejoinFailure", "Runtime", "Sql", "Unit"];

const HEADER: &str = r#""""The requests and responses. Only the type checker and the tests import this module.

Generated from src/protocol/ and src/health/, which document the fields. Do not edit: run
`UPDATE=1 scripts/run-tests.sh offline project::python_types::`.
"""

from typing import Any, Literal, Optional, TypedDict, Union
"#;

/// The options of an item's `#[serde(…)]` attributes. An option without a value has an empty one.
fn serde_options(attributes: &[Attribute]) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("serde")) {
        let parsed = attribute.parse_nested_meta(|option| {
            let value = option.value().ok().map(|value| value.parse::<syn::LitStr>().unwrap().value());
            options.insert(option.path.get_ident().unwrap().to_string(), value.unwrap_or_default());
            Ok(())
        });
        parsed.unwrap();
    }
    options
}

/// Returns the name of a variant in JSON.
fn variant_key(name: &str, options: &BTreeMap<String, String>) -> String {
    match options.get("rename_all").map(String::as_str) {
        Some("snake_case") => heck::ToSnakeCase::to_snake_case(name),
        Some("lowercase") => name.to_lowercase(),
        other => panic!("{name}: unsupported rename_all: {other:?}"),
    }
}

/// One key of a `TypedDict`.
struct Key {
    name: String,
    annotation: String,
    is_required: bool,
}

#[derive(Default)]
struct Generator {
    items: BTreeMap<String, Item>,
    /// The Python module. A type comes after those that it uses.
    text: String,
    declared: BTreeSet<String>,
}

impl Generator {
    /// Adds the types of a module that serde reads, unless their names are taken, and returns their names.
    fn read(&mut self, module: &str) -> Vec<String> {
        let sources = super::modules::sources().into_iter().filter(|source| source.path.starts_with(module));
        let mut names = Vec::new();
        for item in sources.flat_map(|source| syn::parse_file(&source.whole).unwrap().items) {
            let (name, attributes) = match &item {
                Item::Struct(item) => (item.ident.to_string(), &item.attrs),
                Item::Enum(item) => (item.ident.to_string(), &item.attrs),
                _ => continue,
            };
            let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
            if lists.any(|list| list.tokens.to_string().contains("Deserialize")) {
                self.items.entry(name.clone()).or_insert(item);
                names.push(name);
            }
        }
        names.sort();
        names
    }

    /// Returns the Python annotation of a Rust type, and declares the types that it names.
    fn annotation(&mut self, rust: &Type) -> String {
        let segment = match rust {
            Type::Path(path) => path.path.segments.last().unwrap(),
            Type::Array(array) => return format!("list[{}]", self.annotation(&array.elem)),
            Type::Tuple(tuple) => return format!("tuple[{}]", self.annotations(&tuple.elems)),
            _ => panic!("unsupported kind of type"),
        };
        let mut arguments = Vec::new();
        if let PathArguments::AngleBracketed(list) = &segment.arguments {
            arguments.extend(list.args.iter().map(|argument| match argument {
                GenericArgument::Type(inner) => inner,
                _ => panic!("unsupported argument of {}", segment.ident),
            }));
        }
        let inner = self.annotations(arguments);
        match segment.ident.to_string().as_str() {
            "String" | "IpAddr" | "Password" | "ComponentName" => "str".to_owned(),
            "u16" | "u32" | "u64" | "usize" | "i32" | "i64" => "int".to_owned(),
            "bool" => "bool".to_owned(),
            "HealthResults" => self.declare_health_results(),
            "Value" => "Any".to_owned(),
            "T" => "object".to_owned(),
            "Box" => inner,
            "Option" => format!("Optional[{inner}]"),
            "Vec" | "BTreeSet" => format!("list[{inner}]"),
            "BTreeMap" => format!("dict[{inner}]"),
            name => self.declare(name),
        }
    }

    fn annotations<'a>(&mut self, types: impl IntoIterator<Item = &'a Type>) -> String {
        types.into_iter().map(|rust| self.annotation(rust)).collect::<Vec<_>>().join(", ")
    }

    /// A key is optional if Rust may omit it, or accepts JSON without it.
    fn keys(&mut self, fields: &Fields, has_defaults: bool) -> Vec<Key> {
        let mut keys = Vec::new();
        for field in fields {
            let options = serde_options(&field.attrs);
            if options.contains_key("skip") || options.contains_key("flatten") {
                continue;
            }
            let written = self.annotation(&field.ty);
            let omits_none = options.get("skip_serializing_if").is_some_and(|test| test == "Option::is_none");
            let annotation =
                if omits_none { written["Optional[".len()..written.len() - 1].to_owned() } else { written };
            let name = options.get("rename").cloned().unwrap_or_else(|| field.ident.as_ref().unwrap().to_string());
            keys.push(Key { name, annotation, is_required: !has_defaults && !options.contains_key("default") });
        }
        keys
    }

    /// Python 3.9 has no `NotRequired`, so the optional keys get a base class. The call syntax allows a keyword as a key.
    fn class(&mut self, name: &str, base: Option<&str>, keys: &[Key]) {
        let (required, optional): (Vec<&Key>, _) = keys.iter().partition(|key| key.is_required);
        let body = |keys: &[&Key]| {
            keys.iter().fold(String::new(), |text, key| format!("{text}    {}: {}\n", key.name, key.annotation))
        };
        let mut base = base.unwrap_or("TypedDict").to_owned();
        if !optional.is_empty() {
            let own = if required.is_empty() { name.to_owned() } else { format!("_{name}Optional") };
            let _ = write!(self.text, "\n\nclass {own}({base}, total=False):\n{}", body(&optional));
            base = own;
        }
        let (keywords, plain): (Vec<&Key>, _) = required.into_iter().partition(|key| key.name == "from");
        if let [Key { name: keyword, annotation, .. }] = keywords[..] {
            let _ = write!(
                self.text,
                "\n\n_{name}Keyword = TypedDict(\"_{name}Keyword\", {{\"{keyword}\": {annotation}}})\n"
            );
            base = format!("{base}, _{name}Keyword");
        }
        if base != name {
            let body = if plain.is_empty() { "    pass\n".to_owned() } else { body(&plain) };
            let _ = write!(self.text, "\n\nclass {name}({base}):\n{body}");
        }
    }

    fn alias(&mut self, name: &str, kind: &str, members: &[String]) {
        let _ = write!(self.text, "\n\n{name} = {kind}[\n    {},\n]\n", members.join(",\n    "));
    }

    fn declare(&mut self, name: &str) -> String {
        if self.declared.insert(name.to_owned()) {
            match self.items.get(name).unwrap_or_else(|| panic!("no Python type for {name}")).clone() {
                Item::Struct(item) => self.declare_struct(name, &item),
                Item::Enum(item) if serde_options(&item.attrs).contains_key("tag") => self.declare_tagged(name, &item),
                Item::Enum(item) => self.declare_keyed(name, &item),
                _ => unreachable!(),
            }
        }
        name.to_owned()
    }

    /// The node program records the results by name, so the fields of `Probe` become the keys of a dictionary.
    fn declare_health_results(&mut self) -> String {
        let Item::Struct(probe) = self.items["Probe"].clone() else { panic!("Probe is no struct") };
        let name = |field: &syn::Field| {
            serde_options(&field.attrs).remove("rename").unwrap_or_else(|| field.ident.as_ref().unwrap().to_string())
        };
        let names: Vec<String> = probe.fields.iter().map(|field| format!("{:?}", name(field))).collect();
        self.alias("HealthQuery", "Literal", &names);
        format!("dict[HealthQuery, {}]", self.declare("QueryResult"))
    }

    /// A struct with a flattened enum is the union of that enum's variants, each with the struct's keys.
    fn declare_struct(&mut self, name: &str, item: &syn::ItemStruct) {
        let keys = self.keys(&item.fields, serde_options(&item.attrs).contains_key("default"));
        let Some(flattened) = item.fields.iter().find(|field| serde_options(&field.attrs).contains_key("flatten"))
        else {
            return self.class(name, None, &keys);
        };
        let inner = self.annotation(&flattened.ty);
        let Item::Enum(variants) = self.items[&inner].clone() else { panic!("{inner} is no enum") };
        let mut members = Vec::new();
        for variant in variants.variants.iter().map(|variant| &variant.ident) {
            members.push(format!("{name}{variant}"));
            self.class(&format!("{name}{variant}"), Some(&format!("{inner}{variant}")), &keys);
        }
        self.alias(name, "Union", &members);
    }

    /// Each variant is a record whose tag has its name.
    fn declare_tagged(&mut self, name: &str, item: &syn::ItemEnum) {
        let (options, mut members) = (serde_options(&item.attrs), Vec::new());
        for variant in &item.variants {
            let annotation = format!("Literal[{:?}]", variant_key(&variant.ident.to_string(), &options));
            let mut keys = vec![Key { name: options["tag"].clone(), annotation, is_required: true }];
            let base = match &variant.fields {
                Fields::Unnamed(inner) => Some(self.annotation(&inner.unnamed[0].ty)),
                fields => {
                    keys.extend(self.keys(fields, false));
                    None
                }
            };
            members.push(format!("{name}{}", variant.ident));
            self.class(&format!("{name}{}", variant.ident), base.as_deref(), &keys);
        }
        self.alias(name, "Union", &members);
    }

    /// A variant without data is its name. Any other is a record whose only key is its name.
    fn declare_keyed(&mut self, name: &str, item: &syn::ItemEnum) {
        let (options, mut words, mut keys) = (serde_options(&item.attrs), Vec::new(), Vec::new());
        for variant in &item.variants {
            let key = variant_key(&variant.ident.to_string(), &options);
            let annotation = match &variant.fields {
                Fields::Unit => {
                    words.push(format!("{key:?}"));
                    continue;
                }
                Fields::Unnamed(inner) => self.annotation(&inner.unnamed[0].ty),
                fields @ Fields::Named(_) => {
                    let (class, own) = (format!("{name}{}", variant.ident), self.keys(fields, false));
                    self.class(&class, None, &own);
                    class
                }
            };
            keys.push(Key { name: key, annotation, is_required: false });
        }
        if keys.is_empty() {
            self.alias(name, "Literal", &words);
        } else if words.is_empty() {
            self.class(name, None, &keys);
        } else {
            self.class(&format!("{name}WithData"), None, &keys);
            self.alias(name, "Union", &[format!("Literal[{}]", words.join(", ")), format!("{name}WithData")]);
        }
    }
}

#[test]
fn the_python_types_are_those_of_the_rust_code() {
    let mut generator = Generator { text: HEADER.to_owned(), ..Generator::default() };
    let names = generator.read("protocol/");
    generator.read("health/");
    for name in names.iter().map(String::as_str).filter(|name| *name != "Password").chain(HEALTH_TYPES) {
        generator.declare(name);
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("node/quorate_node/protocol.py");
    recorded(&path, &generator.text).unwrap_or_else(|difference| panic!("{difference}"));
}
