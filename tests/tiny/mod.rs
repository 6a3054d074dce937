//! The smallest component: a file, and a service that reads it. All that there is of it stands in this folder.

use std::collections::BTreeMap;

use quorate::cluster::ComponentName;
use quorate::component::rules::{Cost, NOTHING, Place, Rule, rule};
use quorate::component::{
    Activation, Component, DesiredNode, Gate, Moment, NodeInputs, RenderError, Service, Template, Templates, parts,
};
use quorate::health::Scope;
use quorate::message::phrase;

pub(crate) struct Tiny;

const NAME: ComponentName = ComponentName::Other("tiny");

/// Where its settings lie.
pub(crate) const CONFIGURATION: &str = "/etc/tiny.conf";

impl Component for Tiny {
    fn name(&self) -> ComponentName {
        NAME
    }

    fn templates(&self) -> &'static [Template] {
        &[("tiny/tiny.conf", include_str!("tiny.conf")), ("tiny/tiny.service", include_str!("tiny.service"))]
    }

    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let values = BTreeMap::from([("node", node.node.name.as_str())]);
        let text = templates.render("tiny/tiny.conf", &values)?;
        Ok(DesiredNode {
            files: vec![
                parts::file(NAME, CONFIGURATION, text, None, Activation::Reload),
                parts::unit(node, NAME, templates.render("tiny/tiny.service", &values)?),
            ],
            services: vec![Service::of(NAME)],
            ..DesiredNode::default()
        })
    }

    fn rules(&self) -> &'static [Rule] {
        const RULES: &[Rule] = &[rule("tiny.runtime", NAME, Place::File(CONFIGURATION), &[], Cost::Reload, NOTHING)];
        RULES
    }

    fn changed(&self, _: Moment) -> Gate {
        Gate::new(phrase!("tiny to be running"), Scope::Everything, &["units"], 30)
    }
}
