//! Downloads: own versions that can be used, and files of the operator's machine that can be read.

use std::path::PathBuf;

use super::Context;
use crate::cluster::{Daemon, InstallMethod, Pin, Pinned, Version};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Value, get, list, read, text};
use crate::message::{Message, ToMessage, msg, phrase};

pub(super) fn check(context: &mut Context<'_>) {
    let root = Some(context.root);
    let artifacts = get(root, "artifacts");
    let mut found = Vec::new();
    let mut names: Vec<(String, Span)> = Vec::new();
    for (index, value) in list(artifacts, "pins").iter().enumerate() {
        let path = format!("artifacts.pins[{index}]");
        if context.known(&[&path]) {
            found.extend(pin(value, &path, context));
            let word = |key| text(Some(value), key).unwrap_or_default();
            let name = [word("component"), word("version"), word("kind"), word("arch")].join(" ");
            names.push((name.trim_end().to_owned(), value.span));
        }
    }
    let usable = found.iter().all(|problem| problem.is_warning) && context.known(&["artifacts.pins"]);
    if let (Some(value), Some(ca)) = (get(artifacts, "ca"), &context.cluster.artifacts.ca) {
        // As it is written: where it is looked for follows from the inventory's place.
        let path = text(artifacts, "ca").unwrap_or_default();
        let help = msg!(
            "Specify a file of certificates in PEM format. A relative path starts at the directory of the inventory."
        );
        let problem = match (context.look)(ca) {
            Err(error) => Some(msg!("could not read the `artifacts.ca` file {path}: {error}")),
            Ok(Some(text)) if !text.contains("-----BEGIN CERTIFICATE-----") => {
                Some(msg!("the `artifacts.ca` file {path} contains no certificate"))
            }
            Ok(_) => None,
        };
        found.extend(problem.map(|title| Diagnostic::new(Code::ARTIFACT_FILE, value.span, title).help(help)));
    }
    if let Some(login) = get(artifacts, "proxy_login").filter(|_| get(artifacts, "proxy").is_none()) {
        found.push(
            Diagnostic::new(Code::MISSING_KEY, login.span, msg!("`artifacts.proxy_login` requires `artifacts.proxy`"))
                .why(msg!("The proxy credentials are sent only to the proxy that the inventory specifies."))
                .help(msg!("Add the proxy, such as `proxy: http://proxy.example:3128`, or remove `proxy_login`.")),
        );
    }
    for problem in found {
        context.report(problem);
    }
    context.twice(
        &names,
        Code::DUPLICATE_ENTRY,
        |name| msg!("`{name}` is listed twice in `artifacts.pins`"),
        phrase!("Only one of the two entries can be used."),
        phrase!("Remove one of the two entries."),
    );
    if usable {
        unused(context);
    }
}

/// What is wrong with one pin.
fn pin(value: &Value, path: &str, context: &Context<'_>) -> Vec<Diagnostic> {
    let word = |key| text(Some(value), key);
    let place = |key| get(Some(value), key).map_or(value.span, |value| value.span);
    let (component, kind) = (word("component").unwrap_or_default(), word("kind").unwrap_or_default());
    let wrong = |key, title| Diagnostic::new(Code::PIN, place(key), title);
    let Some((pinned, why)) = Daemon::of_word(component).map(Daemon::pinned) else { return Vec::new() };
    if kind == "source" && Daemon::of_word(component).is_some_and(Daemon::had_source_archive) {
        let title = msg!("`{path}` is ignored, because quorate does not build etcd from a source archive");
        let help = msg!("Remove the entry, or set `kind: modules` or `kind: release`.");
        return vec![wrong("kind", title).why(why.to_message()).help(help).warning()];
    }
    if pinned.iter().all(|pinned| kind != pinned.as_str()) {
        let kinds = pinned.iter().map(|pinned| Message::verbatim(format!("`kind: {pinned}`")));
        let kinds = kinds.reduce(|first, second| msg!("{first} or {second}")).unwrap_or_default();
        let title = msg!("`{path}` has `kind: {kind}`, which is not supported for {component}");
        return vec![wrong("kind", title).why(why.to_message()).help(msg!("Set {kinds}."))];
    }
    let mut found = Vec::new();
    let not_allowed =
        |key| wrong(key, msg!("`{path}.{key}` is not allowed with `kind: {kind}`")).help(msg!("Remove `{key}`."));
    match (kind, word("arch")) {
        ("release", None) => found.push(
            wrong("kind", msg!("`{path}.arch` is required with `kind: release`"))
                .why(msg!("Release binaries run on only one CPU architecture."))
                .help(msg!("Add `arch: amd64` or `arch: arm64`, whichever is the architecture of the nodes.")),
        ),
        ("source" | "requirements" | "modules", Some(_)) => {
            found.push(
                not_allowed("arch").why(msg!("This kind of `artifacts.pins` entry applies to all CPU architectures.")),
            );
        }
        _ => {}
    }
    if matches!(kind, "requirements" | "modules") {
        for key in ["sha256", "url"].into_iter().filter(|key| get(Some(value), key).is_some()) {
            found.push(
                not_allowed(key).why(msg!("For this kind of `artifacts.pins` entry, the file is read from the control machine and is not downloaded.")),
            );
        }
        found.extend(if kind == "modules" { modules(value, context) } else { requirements(value, context) });
        return found;
    }
    let file = word("file").unwrap_or_default();
    if file.contains('/') || matches!(file, "." | "..") || !file.chars().all(plain) {
        found.push(
            wrong("file", msg!("`{path}.file` must be a file name without a directory or special characters"))
                .why(msg!("quorate looks for this file name in `artifacts.folder` and on `artifacts.mirror`, and saves the download under the same name."))
                .help(msg!("Use only letters, digits and `._+~-`. Put the download address in `url`.")),
        );
    }
    if word("sha256").is_none() {
        found.push(
            wrong("file", msg!("`{path}` has no `sha256`"))
                .why(msg!("quorate verifies the checksum of every download before unpacking it."))
                .help(msg!("Set `sha256` to the checksum that the upstream project publishes.")),
        );
    }
    found
}

fn plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '+' | '~' | '-')
}

/// A folder of Go modules: whole, and of the version that it is named for.
fn modules(value: &Value, context: &Context<'_>) -> Option<Diagnostic> {
    let (folder, shown) = (read::<PathBuf>(Some(value), "file")?, text(Some(value), "file")?);
    let version = text(Some(value), "version")?;
    let title = Pinned::MODULE_FILES.iter().find_map(|name| match (context.look)(&folder.join(name)) {
        Err(error) => Some(msg!("could not read the Go module file {shown}/{name}: {error}")),
        Ok(Some(text))
            if *name == "go.mod" && !text.split_whitespace().any(|word| word.strip_prefix('v') == Some(version)) =>
        {
            Some(msg!("the Go modules in {shown} are not for version {version}"))
        }
        Ok(_) => None,
    })?;
    let component = text(Some(value), "component")?;
    let help = msg!("Run `quorate {component} pin {version}` to create the directory.");
    Some(Diagnostic::new(Code::ARTIFACT_FILE, get(Some(value), "file")?.span, title).help(help))
}

/// A file of requirements: readable, and with a sum for each package.
fn requirements(value: &Value, context: &Context<'_>) -> Option<Diagnostic> {
    let span = get(Some(value), "file").map_or(value.span, |value| value.span);
    let shown = text(Some(value), "file").unwrap_or_default();
    let title = match (context.look)(&read::<PathBuf>(Some(value), "file")?) {
        Err(error) => msg!("could not read the requirements file {shown}: {error}"),
        Ok(Some(text)) if !hashed(&text) => {
            msg!("the requirements file {shown} is not a list of `name==version --hash=sha256:…` entries")
        }
        Ok(_) => return None,
    };
    Some(
        Diagnostic::new(Code::ARTIFACT_FILE, span, title)
            .help(msg!("Create the file with `pip-compile --generate-hashes`. For an example, see templates/build/patroni-4.1.4.txt in the quorate source.")),
    )
}

/// Whether every requirement of a file has a version and a sum. An option of pip's could fetch from elsewhere.
fn hashed(text: &str) -> bool {
    let joined = text.replace("\\\n", " ");
    let mut lines = joined.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')).peekable();
    lines.peek().is_some()
        && lines.all(|line| !line.starts_with('-') && line.contains("==") && line.contains("--hash=sha256:"))
}

/// Pins of a component of which none is what the component asks for: most likely one of the two is misspelt.
fn unused(context: &mut Context<'_>) {
    let cluster = context.cluster;
    for component in Daemon::ALL {
        let (install, version) = cluster.asked(component);
        let pins: Vec<&Pin> = cluster.artifacts.pins.iter().filter(|pin| pin.component == component).collect();
        let name = component.as_str();
        let keys = [format!("{name}.version"), format!("{name}.install")];
        let [version_key, install_key] = &keys;
        if pins.is_empty() || !context.known(&[version_key, install_key]) {
            continue;
        }
        // A method that is not written depends on the operating system.
        let used = |pin: &&Pin| version.is_none_or(|version| version == pin.version) && by(pin, install);
        if pins.iter().any(used) {
            continue;
        }
        let pins = Message::list(pins.iter().map(Message::verbatim));
        let asked = asked(name, version, install);
        let problem = context
            .about(
                Code::PIN_UNUSED,
                &[version_key, install_key, "artifacts.pins"],
                msg!("no entry of `artifacts.pins` matches {asked}"),
            )
            .why(msg!("These entries of `artifacts.pins` would not be used: {pins}."))
            .help(msg!("Make the version and kind of an entry in `artifacts.pins` match `{version_key}` and `{install_key}`, or remove the unused entries."));
        context.report(problem);
    }
}

/// Whether a pin belongs to a way of installing.
fn by(pin: &Pin, install: Option<InstallMethod>) -> bool {
    match (install, &pin.what) {
        (None, _) | (Some(InstallMethod::Source | InstallMethod::Release), Pinned::Requirements(_)) => true,
        (Some(InstallMethod::Package), _) => false,
        (Some(InstallMethod::Source), pinned) => matches!(pinned, Pinned::Source(_) | Pinned::Modules(_)),
        (Some(InstallMethod::Release), pinned) => matches!(pinned, Pinned::Release(..)),
    }
}

fn asked(name: &str, version: Option<Version>, install: Option<InstallMethod>) -> String {
    let version = version.map_or_default(|version| format!(" {version}"));
    let install = install.map_or_default(|install| format!(" (`install: {install}`)"));
    format!("{name}{version}{install}")
}
