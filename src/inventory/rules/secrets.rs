//! Sources of secrets: exactly one each.

use super::Context;
use crate::cluster::SecretName;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{Data, Value, get, list};
use crate::message::msg;

pub(super) fn check(context: &mut Context<'_>) {
    let root = Some(context.root);
    let secrets = get(root, "secrets");
    let mut found = Vec::new();
    if let (Some(command), Some(file)) = (get(secrets, "command"), get(secrets, "file")) {
        found.push(
            Diagnostic::new(
                Code::SECRET_SOURCE,
                command.span,
                msg!("`secrets.command` and `secrets.file` are both set"),
            )
            .also(file.span, msg!("also set here"))
            .why(msg!("With `secrets.command`, quorate reads the command's output instead of the secrets file."))
            .help(msg!("Remove one of the two settings.")),
        );
    }
    found.extend(self::command(secrets, "secrets"));
    for name in SecretName::of_section() {
        let path = format!("secrets.{}", name.key());
        source(get(secrets, &name.key()), &path, context, &mut found);
    }
    for (index, role) in list(get(root, "postgresql"), "roles").iter().enumerate() {
        source(get(Some(role), "password"), &format!("postgresql.roles[{index}].password"), context, &mut found);
    }
    source(get(get(root, "artifacts"), "proxy_login"), "artifacts.proxy_login", context, &mut found);
    for problem in found {
        context.report(problem);
    }
}

fn source(value: Option<&Value>, path: &str, context: &Context<'_>, found: &mut Vec<Diagnostic>) {
    let Some(Value { data: Data::Section(entries), span, .. }) = value else { return };
    if !context.known(&[path]) {
        return;
    }
    if entries.len() != 1 {
        let title = if entries.is_empty() {
            msg!("`{path}` specifies no source for the secret")
        } else {
            msg!("`{path}` specifies more than one source for the secret")
        };
        found.push(
            Diagnostic::new(Code::SECRET_SOURCE, *span, title)
                .why(msg!("Each secret is read from exactly one source."))
                .help(msg!("Set one of `file`, `env_file` and `command`. To use the secrets file, remove this secret's key from the inventory.")),
        );
    }
    found.extend(command(value, path));
}

/// Judges the words of a command.
fn command(value: Option<&Value>, path: &str) -> Option<Diagnostic> {
    let command = get(value, "command")?;
    let words = list(value, "command");
    let title = match words.first().and_then(Value::text) {
        None | Some("") => msg!("`{path}.command` does not name a program"),
        Some(text) if text.contains(' ') => msg!("the program name in `{path}.command` contains spaces"),
        Some(text) if text.starts_with('-') => msg!("`{path}.command` begins with an option instead of a program"),
        _ => return None,
    };
    Some(
        Diagnostic::new(Code::SECRET_COMMAND, command.span, title)
            .why(msg!("The command runs without a shell: the first item is the program, and the other items are its arguments."))
            .help(msg!("Write the program and its arguments as a list: `command: [pass, show, pg/app]`.")),
    )
}
