//! The key `grants` of the databases.

use super::Context;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{get, list, text};
use crate::message::msg;

pub(super) fn check(context: &mut Context<'_>) {
    if !context.known(&["postgresql.roles"]) {
        return;
    }
    let (databases, roles) =
        (list(get(Some(context.root), "postgresql"), "databases"), &context.cluster.postgresql.roles);
    for grant in databases.iter().flat_map(|database| list(Some(database), "grants")) {
        let is_pattern = |name: &str| name.contains(['*', '%', ',']) || name.eq_ignore_ascii_case("all");
        // `misread.rs` reports a comma outside of quotes.
        let schema =
            get(Some(grant), "schema").filter(|value| value.is_quoted || !value.text().unwrap_or("").contains(','));
        if let Some(schema) = schema.filter(|value| value.text().is_some_and(is_pattern)) {
            let title = msg!("this is read as the name of one schema");
            let help = msg!("For all schemas, delete the key. For several, write one entry for each.");
            context.report(Diagnostic::new(Code::MISREAD, schema.span, title).help(help).warning());
        }
        let Some(role) = text(Some(grant), "role") else { continue };
        if roles.iter().all(|listed| listed.name.as_str() != role) {
            let title = msg!("the role `{role}` is not listed in `postgresql.roles`");
            let help = context.with_nearest_role(role, msg!("Add the role to `postgresql.roles`."));
            context.report(
                Diagnostic::new(Code::CHOICE, get(Some(grant), "role").unwrap_or(grant).span, title).help(help),
            );
        }
    }
}
