//! The templates: embedded in the program, replaced one by one by those of `--templates DIR`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;
use tera::{Context, Kwargs, State, Tera, TeraResult, Value};

use super::conditions;
use super::format::{self, Format};
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase};

/// A template: its name, which is its path below `templates/`, and its text.
pub type Template = (&'static str, &'static str);

/// The templates of those names, for a file in a component's folder.
macro_rules! embedded {
    ($($name:literal),+ $(,)?) => {
        &[$(($name, include_str!(concat!("../../../templates/", $name)))),+]
    };
}

pub(super) use embedded;

/// Those of no component's own: what every unit includes, and what is added to some.
const SHARED: [Template; 2] = [
    ("systemd/protection.service", include_str!("../../templates/systemd/protection.service")),
    ("systemd/member.conf", include_str!("../../templates/systemd/member.conf")),
];

/// All templates by name, but those first that others include.
fn all() -> Vec<Template> {
    let mut templates: Vec<Template> = super::all().flat_map(|component| component.templates).copied().collect();
    templates.sort_unstable();
    SHARED.into_iter().chain(templates).collect()
}

/// The stage in which the template engine failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TemplateAction {
    /// Parsing the template.
    Parse,
    /// Rendering it.
    Render,
}

/// Why a template can't be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TemplateError {
    /// No template has that name.
    Unknown {
        /// The name given.
        name: String,
        /// The names that exist.
        known: Vec<String>,
    },
    /// The engine's own report: it has line, column and caret.
    Engine {
        /// The template.
        name: String,
        /// What failed.
        action: TemplateAction,
        /// The report.
        report: String,
    },
    /// A condition asks for something that the template is not given; the engine would take it for false.
    Condition {
        /// The template.
        name: String,
        /// The name in the condition.
        asked: String,
        /// The names there are.
        given: Vec<String>,
    },
    /// A custom template does not use a setting that restricts access.
    Ignores {
        /// The template.
        name: &'static str,
        /// The key of the inventory.
        key: &'static str,
        /// The template variable that holds its value.
        variable: &'static str,
    },
    /// A custom template lacks the lines that an IPv6 cluster needs.
    OnlyIpv4 {
        /// The template.
        name: &'static str,
    },
    /// What came out has a character that the daemon would misread.
    Character {
        /// The template.
        name: String,
        /// Line of the rendered text, from 1.
        line: usize,
        /// The character.
        character: char,
    },
}

impl TemplateError {
    /// What to do about any of them.
    pub const HINT: Phrase = phrase!(
        "Correct the template. Each file in `--templates DIR` must have the name of a built-in template, such as haproxy/haproxy.cfg."
    );

    /// Returns the message without the engine's report.
    pub fn headline(&self) -> Message {
        match self {
            Self::Unknown { name, known } => {
                msg!("unknown template templates/{name}; the built-in templates are {known}", known = known.join(", "))
            }
            Self::Engine { name, action: TemplateAction::Parse, .. } => msg!("could not parse templates/{name}"),
            Self::Engine { name, action: TemplateAction::Render, .. } => msg!("could not render templates/{name}"),
            Self::Condition { name, asked, given } => msg!(
                "templates/{name} uses the undefined variable `{asked}` in a condition; the available variables are {given}",
                given = given.join(", ")
            ),
            Self::Ignores { name, key, variable } => msg!(
                "templates/{name} ignores `{key}`, so the setting would not be enforced; copy the lines that use `{variable}` from the built-in template"
            ),
            Self::OnlyIpv4 { name } => msg!(
                "templates/{name} supports only IPv4, but the nodes have IPv6 addresses; copy the lines that use `ipv6` from the built-in template"
            ),
            Self::Character { name, line, character } => msg!(
                "line {line} of the file rendered from templates/{name} contains the character {character}, which the service would misinterpret",
                character = format!("{character:?}")
            ),
        }
    }

    /// Returns the engine's report, if there is one.
    pub fn report(&self) -> Option<&str> {
        match self {
            Self::Engine { report, .. } => Some(report),
            _ => None,
        }
    }
}

impl ToMessage for TemplateError {
    fn to_message(&self) -> Message {
        Message::join(
            [self.headline(), Message::verbatim(self.report().unwrap_or_default())],
            &Message::verbatim(":\n"),
        )
    }
}

impl_error!(TemplateError);

/// All templates, read and ready.
#[derive(Debug, Clone)]
pub struct Templates(Arc<Loaded>);

#[derive(Debug)]
struct Loaded {
    engines: BTreeMap<Format, Tera>,
    /// By template: what its conditions ask for.
    asked: BTreeMap<&'static str, BTreeSet<String>>,
    has_overrides: bool,
}

impl Templates {
    /// Templates of earlier releases whose files are part of quorate's own code. An override of one has no effect.
    pub const RETIRED: [&'static str; 2] = ["pgbackrest/quorate-backup", "pgbackrest/quorate-restore"];

    /// The names of all templates: their paths below a templates folder.
    pub fn names() -> impl Iterator<Item = &'static str> {
        all().into_iter().map(|(name, _)| name)
    }

    /// The text of an embedded template: a starting point for one's own.
    pub fn embedded_text(name: &str) -> Option<&'static str> {
        all().into_iter().find(|(known, _)| *known == name).map(|(_, text)| text)
    }

    /// The templates of the program itself.
    ///
    /// # Errors
    /// [`TemplateError::Engine`], which a test rules out.
    pub fn embedded() -> Result<Self, TemplateError> {
        Self::with_overrides(&BTreeMap::new())
    }

    /// The program's templates, those in `overrides` (by name) taken from there.
    ///
    /// # Errors
    /// [`TemplateError::Unknown`] for a name that no file is made from, [`TemplateError::Engine`] for a syntax error.
    pub fn with_overrides(overrides: &BTreeMap<String, String>) -> Result<Self, TemplateError> {
        let effective = || overrides.keys().filter(|name| !Self::RETIRED.contains(&name.as_str()));
        if let Some(name) = effective().find(|name| Self::embedded_text(name).is_none()) {
            let known = Self::names().map(str::to_owned).collect();
            return Err(TemplateError::Unknown { name: name.clone(), known });
        }
        let mut engines: BTreeMap<Format, Tera> =
            Format::ALL.into_iter().map(|format| (format, engine(format))).collect();
        let mut asked: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for (name, text) in all() {
            let text = overrides.get(name).map_or(text, String::as_str);
            let mut names = conditions::asked_names(text);
            for (included, theirs) in &asked {
                if text.contains(&format!("{{% include \"{included}\" %}}")) {
                    names.extend(BTreeSet::clone(theirs));
                }
            }
            asked.insert(name, names);
            if let Some(engine) = engines.get_mut(&Format::of(name)) {
                engine.add_raw_template(name, text).map_err(|error| TemplateError::Engine {
                    name: name.to_owned(),
                    action: TemplateAction::Parse,
                    report: error.to_string(),
                })?;
            }
        }
        Ok(Self(Arc::new(Loaded { engines, asked, has_overrides: effective().next().is_some() })))
    }

    /// Returns whether any built-in template is replaced.
    pub fn has_overrides(&self) -> bool {
        self.0.has_overrides
    }

    /// Renders one.
    ///
    /// # Errors
    /// [`TemplateError`] when it asks for something that it is not given, or what comes out is not fit for its daemon.
    pub fn render(&self, name: &str, context: &impl Serialize) -> Result<String, TemplateError> {
        let failed = |error: &tera::Error| TemplateError::Engine {
            name: name.to_owned(),
            action: TemplateAction::Render,
            report: with_sources(error),
        };
        let format = Format::of(name);
        self.hold_conditions(name, context)?;
        let context = Context::from_serialize(context).map_err(|error| failed(&error))?;
        let Some(engine) = self.0.engines.get(&format) else {
            return Err(TemplateError::Unknown { name: name.to_owned(), known: Vec::new() });
        };
        let text = engine.render(name, &context).map_err(|error| failed(&error))?;
        for (index, line) in text.split('\n').enumerate() {
            if let Some(character) = line.chars().find(|&character| !format.holds(character)) {
                return Err(TemplateError::Character { name: name.to_owned(), line: index + 1, character });
            }
        }
        Ok(text)
    }

    /// Holds the names in a template's conditions against what it is given.
    fn hold_conditions(&self, name: &str, context: &impl Serialize) -> Result<(), TemplateError> {
        let Some(asked) = self.0.asked.get(name).filter(|asked| !asked.is_empty()) else { return Ok(()) };
        let context = serde_json::to_value(context).unwrap_or_default();
        match asked.iter().find(|asked| !conditions::has(&context, asked)) {
            None => Ok(()),
            Some(asked) => Err(TemplateError::Condition {
                name: name.to_owned(),
                asked: asked.clone(),
                given: context.as_object().map_or_default(|map| map.keys().cloned().collect()),
            }),
        }
    }
}

/// An error's report with those it was caused by: the engine leaves them out of its own.
fn with_sources(error: &tera::Error) -> String {
    let mut report = error.to_string();
    let mut source = std::error::Error::source(error);
    while let Some(cause) = source {
        let text = cause.to_string();
        if !report.contains(&text) {
            report.push_str("\n  cause: ");
            report.push_str(&text);
        }
        source = cause.source();
    }
    report
}

/// An engine whose every printed string goes through the format's writer.
fn engine(format: Format) -> Tera {
    let mut engine = Tera::new();
    engine.autoescape_on([""]);
    engine.set_escape_fn(format.writer());
    engine.register_filter("haproxy_quoted", haproxy_quoted);
    engine.register_filter("unit_line", unit_line);
    engine.register_filter("yaml_block", yaml_block);
    engine
}

/// `{{ text | haproxy_quoted }}`: a text of more than one word.
fn haproxy_quoted(value: &str, _: Kwargs, _: &State) -> TeraResult<Value> {
    Ok(Value::safe_string(&format::haproxy_quoted(value).map_err(tera::Error::message)?))
}

/// `{{ line | unit_line }}`: a whole line of a unit, systemd's specifiers taken literally.
fn unit_line(value: &str, _: Kwargs, _: &State) -> Value {
    Value::safe_string(&value.replace('%', "%%"))
}

/// `{{ value | yaml_block(indent=4) }}`: a whole structure.
#[expect(clippy::needless_pass_by_value, reason = "the engine's signature of a filter")]
fn yaml_block(value: Value, kwargs: Kwargs, _: &State) -> TeraResult<Value> {
    let value = serde_json::to_value(&value).map_err(tera::Error::message)?;
    let indent = kwargs.must_get::<usize>("indent")?;
    Ok(Value::safe_string(&format::yaml_block(&value, indent).map_err(tera::Error::message)?))
}
