//! Rules of `pg_hba.conf` as people write them, their effect on clients of HAProxy, and HAProxy's allowlist.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeMap;
use std::path::Path;

use quorate::cluster::hba::{access_losses, fields, normalized};
use quorate::cluster::{Cluster, HbaRule};
use quorate::component::{Desired, Inputs, Templates, desired, haproxy, patroni, postgresql};
use quorate::inventory::{Diagnostics, load_with_warnings};
use quorate::message::{Message, ToMessage};
use serde_json::{Value, json};

use crate::common::look::{Look, ids, name};
use crate::common::{cluster, debian, facts, secrets};

/// Loads the three-node inventory with some rules and further top-level keys.
fn load(rules: &[&str], more: &str) -> Result<(Cluster, Diagnostics), Diagnostics> {
    let nodes = [1, 2, 3].map(|n| json!({"name": format!("db0{n}"), "address": format!("192.168.13.{}", 44 + n)}));
    let rules: Vec<String> = rules.iter().map(|rule| format!("    - {}\n", json!(rule))).collect();
    let postgresql = format!("postgresql:\n  roles: [{{name: cdc, replication: yes}}]\n  hba:\n{}", rules.concat());
    let text = format!("cluster: ha\nnodes: {}\nvip: 192.168.13.48\n{postgresql}{more}\n", json!(nodes));
    load_with_warnings(&text, Path::new("/nowhere/ha.yml"))
}

fn diagnostics(loaded: Result<(Cluster, Diagnostics), Diagnostics>) -> Diagnostics {
    loaded.map_or_else(|errors| errors, |(_, warnings)| warnings)
}

/// Returns `error Q0623 at 0` for each diagnostic, with the index of its rule.
fn verdicts(rules: &[&str], more: &str) -> String {
    let diagnostics = diagnostics(load(rules, more));
    let verdicts = diagnostics.findings().map(|finding| {
        format!("{} {} at {}", if finding.is_warning { "warning" } else { "error" }, finding.code, finding.line - 7)
    });
    verdicts.collect::<Vec<_>>().join(", ")
}

fn render(cluster: &Cluster, templates: &Templates) -> Result<Desired, String> {
    let inputs = Inputs { cluster, facts: &facts(cluster, &debian("13")), secrets: &secrets(cluster) };
    desired(&inputs, templates).map_err(|error| error.to_string())
}

fn file(cluster: &Cluster, path: &str) -> String {
    let desired = render(cluster, &Templates::embedded().unwrap()).unwrap();
    desired.nodes[&name("db01")].files.iter().find(|file| file.path == path).unwrap().content.expose().to_owned()
}

#[test]
fn the_sample_inventories_get_the_right_verdict() {
    for (file, accepted, code, says) in [
        ("warned/hba_host_name", true, "Q0625", "does not match clients of the VIP"),
        ("warned/hba_ldap_by_address", true, "Q0625", "another rule authenticates them with `scram-sha-256`"),
        ("invalid/hba_ldap_unquoted", false, "Q0610", "ldapbasedn=\"dc=example,dc=com\""),
        ("invalid/hba_reject_by_address", false, "Q0625", "can still log in"),
        ("invalid/hba_accept_then_reject", false, "Q0623", "Write the rule as `host shop shop samenet scram-sha-256`"),
    ] {
        let path = Path::new("tests/inventories").join(file).with_extension("yml");
        let loaded = load_with_warnings(&std::fs::read_to_string(&path).unwrap(), &path);
        assert_eq!(loaded.is_ok(), accepted, "{file}");
        let diagnostics = diagnostics(loaded);
        let text = diagnostics.render();
        assert!(diagnostics.count() == 1 && text.contains(code) && text.contains(says), "{text}");
    }
}

#[test]
fn lines_are_split_as_postgresql_splits_them() {
    let tokens = |line: &str| {
        let texts =
            |field: &quorate::cluster::hba::Field<'_>| field.tokens.iter().map(|one| one.text.clone()).collect();
        json!(fields(line).unwrap().iter().map(texts).collect::<Vec<Value>>())
    };
    assert_eq!(tokens("a, b\tc ,d # e"), json!([["a", "b"], ["c"], ["d"]]));
    assert_eq!(tokens(r##""a ""b"" #",x"y z"#c"##), json!([["a \"b\" #", "xy z"]]));
    assert_eq!(tokens(r#"ldapsuffix=", dc=a" """#), json!([["ldapsuffix=, dc=a"], [""]]));
    assert_eq!(normalized("host  \"a  b\"\tc # d"), "host \"a  b\" c");
}

#[test]
fn rules_reach_patronis_file_unchanged() {
    let rules = [
        r#"host all +staff samenet ldap ldapserver="a.example b.example" ldapprefix="cn=" ldapsuffix=", dc=example,  dc=com""#,
        r#"host "my db",販売管理 "O'Neil: #1","say ""hi""" 192.168.13.0 255.255.255.0 scram-sha-256"#,
        r#"host "replication" "all","@home" all scram-sha-256"#,
        r#"hostssl sameuser all all ldap ldapurl="ldaps://ldap.example:636/ou=secretaries,dc=example?uid?sub""#,
        r"host reports /^bi_\d+$ all gss include_realm=0 krb_realm=EXAMPLE.COM",
        "local shop shop peer",
    ];
    let commented = rules.map(|rule| format!("{rule}  # a \"comment \\"));
    let (cluster, warnings) =
        load(&[&["# office"], &commented.each_ref().map(String::as_str)[..]].concat(), "").unwrap();
    assert_eq!(warnings.count(), 0, "{warnings}");
    let yaml: Value = serde_yaml::from_str(&file(&cluster, patroni::CONFIGURATION)).unwrap();
    let lines: Vec<String> = serde_json::from_value(yaml["postgresql"]["pg_hba"].clone()).unwrap();
    let written: Vec<String> = lines.iter().map(|line| normalized(line)).collect();
    assert!(written.windows(rules.len()).any(|window| window == rules), "{written:#?}");
    // The checks of the inventory evaluate the same list.
    assert_eq!(lines, cluster.hba_rules(cluster.tls).iter().map(HbaRule::line).collect::<Vec<_>>());
}

#[test]
fn invalid_rules_are_refused_with_the_cause() {
    for (rule, says) in [
        (
            "host a a all ldap ldapserver=x ldapbasedn=ou=Sales Team,dc=com ldaptls=1",
            "ldapbasedn=\"ou=Sales Team,dc=com\"",
        ),
        ("host a a all ldap ldapserver=x ldapprefix=cn= ldapsuffix=,dc=a", "ldapsuffix=\",dc=a\""),
        ("host a a all ldap ldapserver=x ldapbasdn=a", "Available options: ldapserver"),
        ("host a a all ldap ldapserver=x", "requires ldapbasedn"),
        ("host a a all ldap ldapprefix=cn=", "requires ldapserver"),
        ("host a a all ldap ldapserver=x ldapbasedn=a ldapsuffix=b", "cannot be combined"),
        ("host a a all ldap ldapurl=ldap://x/a?uid ldapsearchfilter=(b)", "cannot be combined"),
        ("host a a all ldap ldapurl=http://x/a", "not a valid value for `ldapurl`"),
        ("host a a all ldap ldapserver=x ldapbasedn=a ldapport=ldap", "port number"),
        ("host a a all ldap ldapserver=x ldapbasedn=a ldaptls=on", "Write `1` or `0`"),
        ("host a a all scram-sha-256 ldapserver=x", "not an option of the method"),
        ("host a a all scram-sha-256 clientcert=verify-ca", "only in `hostssl` rules"),
        ("hostssl a a all scram-sha-256 clientcert=1", "`verify-ca` or `verify-full`"),
        ("hostssl a a all cert clientcert=verify-ca", "Write `verify-full`"),
        ("host a a all scram-sha-256,ldap", "Available methods: scram-sha-256"),
        ("host a a all radius radiusservers=x", "radiussecrets"),
        ("local a a gss", "only in `host` rules"),
        ("host a my role samenet scram-sha-256", "double quotes"),
        ("host a \"b samenet reject", "not closed"),
        ("host a @admins all reject", "includes a file"),
        ("host a a 10.0.0.1 reject", "10.0.0.1/32"),
        ("host a a 10.0.0.256/32 reject", "not a network"),
        ("host a a *.example.com reject", "write .example.com"),
        ("host a a 10.0.0.0/8,10.1.0.0/16 reject", "one rule for each address"),
        ("host a a all pam pamservice=a\\", "backslash"),
        ("host a a all ldap ldapbindpasswd=\"canary", "secret in clear text"),
    ] {
        let text = load(&[rule], "").map(drop).expect_err(rule).render();
        assert!(text.contains(says) && !text.contains("canary"), "{text}");
    }
}

const ALLOW: &str = "haproxy: {allow_from: [10.0.0.0/8]}";
const DIRECT: &str = "firewall: {allow_from: [10.0.0.0/8]}";

#[test]
fn a_rule_with_the_opposite_effect_is_an_error() {
    let cases: [(&[&str], &str, &str); 10] = [
        (&["host shop shop 10.0.0.0/8 scram-sha-256", "host all shop all reject"], "", "error Q0623 at 0"),
        (&["host shop all 10.0.0.0/8 scram-sha-256", "host all bob all reject"], ALLOW, "error Q0623 at 0"),
        (&["host sameuser all 10.0.0.1/32 scram-sha-256", "host a a all reject"], "", "error Q0623 at 0"),
        (&["host a a pc.example.com scram-sha-256", "host a a all reject"], "", "error Q0623 at 0"),
        (&["host a a 10.0.0.0/8 scram-sha-256", "host all all all reject"], "tls: require", "error Q0623 at 0"),
        (&["host a a 192.168.0.0/16 reject", "host a a all scram-sha-256"], "", "error Q0623 at 1"),
        (&["host all all all reject"], "", "error Q0623 at 0"),
        (&["host all all 10.1.0.0 255.255.0.0 reject"], ALLOW, "error Q0625 at 0"),
        (&["hostnossl a all 10.0.0.0/8 reject"], "", "error Q0625 at 0"),
        (
            &["host replication cdc 10.0.0.1/32 reject", "host replication cdc all scram-sha-256"],
            "",
            "error Q0625 at 0",
        ),
    ];
    for (rules, more, expected) in cases {
        assert_eq!(verdicts(rules, more), expected, "{rules:?} {more}");
    }
}

#[test]
fn a_rule_that_cannot_do_what_it_says_gets_a_warning() {
    let cases: [(&[&str], &str, &str); 14] = [
        (&["host a a 10.0.0.0/8 scram-sha-256"], "", "warning Q0625 at 0"),
        (&["host a a 172.16.0.0/12 scram-sha-256"], ALLOW, "warning Q0625 at 0"),
        (&["hostssl a a 10.0.0.0/8 cert"], ALLOW, "warning Q0625 at 0"),
        (&["host a a 192.168.13.0/24 scram-sha-256", "host a all all reject"], "", "warning Q0625 at 0"),
        (&["host a a 192.168.13.0/24 reject"], "", "warning Q0623 at 0"),
        (&["host a a 192.168.13.46/32 reject"], "", "warning Q0625 at 0"),
        (&["host a a .example.com reject"], "", "warning Q0625 at 0"),
        (&["host all postgres 10.0.0.0/8 scram-sha-256"], "", "warning Q0623 at 0"),
        (&["host a a 10.0.0.0/8 scram-sha-256", "host a a all reject"], DIRECT, "warning Q0623 at 0"),
        // The role may be a member of the group.
        (&["host a +g samenet pam", "host a a 10.0.0.0/8 pam", "host a all all reject"], "", "warning Q0623 at 1"),
        (&["host a,b all all scram-sha-256", "host b bob 10.0.0.1/32 reject"], "", "warning Q0626 at 1"),
        (&["host all replicator all scram-sha-256"], "", "warning Q0626 at 0"),
        (&["hostssl a a all cert"], "tls: off", "warning Q0626 at 0"),
        (&["host a a 127.0.0.1/32 scram-sha-256"], "", "warning Q0626 at 0"),
    ];
    for (rules, more, expected) in cases {
        assert_eq!(verdicts(rules, more), expected, "{rules:?} {more}");
    }
}

#[test]
fn rules_that_work_are_accepted_silently() {
    let cases: [(&[&str], &str); 12] = [
        // These follow the advice of the errors and warnings.
        (&["host shop shop samenet scram-sha-256", "host shop all 0.0.0.0/0 reject"], ALLOW),
        (&["host all postgres all reject", "host all all samenet pam"], ALLOW),
        (&["host a a 10.0.0.0/8 scram-sha-256"], DIRECT),
        (&["host all postgres 10.0.0.0/8 scram-sha-256"], DIRECT),
        (&["host all dba samenet reject", "host all dba 10.0.0.0/8 scram-sha-256"], DIRECT),
        (&["host a a 10.0.0.0/8 scram-sha-256"], ALLOW),
        (&["host a a 172.16.0.1/32 reject"], ALLOW),
        (&["host replication cdc 10.0.0.1/32 scram-sha-256", "host replication all all reject"], ""),
        (&["host all all 192.168.13.0/24 scram-sha-256"], ""),
        (&["hostnossl all all all reject", "host all batch all reject", "host all all ::/0 reject"], ""),
        (&["hostnossl a all 10.0.0.0/8 reject"], "tls: require"),
        (&["host a a 192.168.13.45/32 pam", "host a a 192.168.13.46/32 pam", "host a a 192.168.13.47/32 pam"], ""),
    ];
    for (rules, more) in cases {
        assert_eq!(verdicts(rules, more), "", "{rules:?} {more}");
    }
}

#[test]
fn five_thousand_rules_are_accepted() {
    let rule = |n: usize| match n % 2 {
        0 => format!("host db{n} role{n} samenet scram-sha-256"),
        _ => format!("host all all 10.{}.{}.0/24 scram-sha-256", n / 256, n % 256),
    };
    let rules: Vec<String> = (0..5000).map(rule).collect();
    assert_eq!(verdicts(&rules.iter().map(String::as_str).collect::<Vec<_>>(), DIRECT), "");
}

#[test]
fn a_change_of_rules_is_described_by_its_effect() {
    let losses = |from: &[&str], to: &[&str]| {
        let lines = |rules: &[&str]| {
            let mut cluster = cluster(3);
            cluster.postgresql.hba = rules.iter().map(|rule| HbaRule::parse(rule).unwrap()).collect();
            postgresql::hba(&cluster, cluster.tls)
        };
        let losses = access_losses(&lines(from), &lines(to), Some(24));
        Message::clauses(losses.iter().map(ToMessage::to_message)).english().to_owned()
    };
    let (accept, reject) = ("host shop shop samenet scram-sha-256", "host shop all all reject");
    assert_eq!(losses(&[accept, reject], &[accept]), "");
    assert!(losses(&[accept], &[]).starts_with(&format!("direct connections that the pg_hba.conf rule `{accept}`")));
    assert_eq!(losses(&["host shop shop 192.168.13.1/32 scram-sha-256"], &[accept]), "");
    assert_eq!(
        losses(&[], &[accept, reject]),
        format!("the pg_hba.conf rule `{reject}` will reject clients that can currently connect")
    );
    assert_eq!(losses(&[accept, reject], &[reject, accept]), losses(&[], &[reject]));
    assert_eq!(
        losses(&[accept, reject], &[reject]),
        format!("clients that the pg_hba.conf rule `{accept}` currently accepts will be rejected")
    );
    assert!(
        losses(&["host a a 10.0.0.0/8 pam"], &[])
            .starts_with("direct connections that the pg_hba.conf rule `host a a 10.0.0.0/8 pam`")
    );
    assert_eq!(losses(&["host a a 10.0.0.0/16 pam"], &["host a a 10.0.0.0/8 pam"]), "");
    assert!(
        losses(&["host a a samenet pam"], &[])
            .ends_with("will have to authenticate with `scram-sha-256` instead of `pam`")
    );
    let of = |cluster: Cluster| postgresql::hba(&cluster, cluster.tls);
    assert!(access_losses(&of(cluster(5)), &of(cluster(3)), Some(24)).is_empty());
    let required = access_losses(&of(cluster(3)), &of(load(&["local a a peer"], "tls: require").unwrap().0), None);
    assert!(required.iter().any(|loss| loss.to_message().english().contains("without TLS")), "{required:?}");
}

#[test]
fn spaces_inside_quotes_count_when_the_live_file_is_compared() {
    let mut cluster = cluster(3);
    cluster.postgresql.hba = vec![HbaRule::parse(r#"host all "a b" all reject"#).unwrap()];
    let edited = |from: &str, to: &str| {
        let mut look = Look::of(cluster.clone());
        let live = &mut look.cluster_state.databases.get_mut(&name("db02")).unwrap().hba;
        for line in live {
            *line = line.replace(from, to);
        }
        ids(&look.plan()).join(" ")
    };
    assert_eq!(edited(" reject", "\t reject"), "");
    assert_eq!(edited("\"a b\"", "\"a  b\""), "db02/patroni/reload");
}

#[test]
fn haproxy_enforces_the_allowlist_on_both_ports() {
    let mut cluster = cluster(3);
    let open = file(&cluster, haproxy::CONFIGURATION);
    cluster.haproxy.allow_from = vec!["10.1.0.0/16".to_owned(), "192.168.13.1".to_owned()];
    let restricted = file(&cluster, haproxy::CONFIGURATION);
    let block = "    # Only these clients can connect (haproxy.allow_from). The nodes are always allowed.
    acl cluster_node src 127.0.0.0/8 192.168.13.48 192.168.13.45 192.168.13.46 192.168.13.47
    acl allowed_client src 10.1.0.0/16
    acl allowed_client src 192.168.13.1
    tcp-request connection reject unless cluster_node or allowed_client\n";
    assert_eq!(restricted.matches(block).count(), 2, "{restricted}");
    assert_eq!(restricted.replace(block, ""), open);
    // A custom template from before the key existed must not leave the ports open.
    let custom = Templates::with_overrides(&BTreeMap::from([("haproxy/haproxy.cfg".to_owned(), open)])).unwrap();
    assert!(render(&cluster, &custom).map(drop).unwrap_err().contains("ignores `haproxy.allow_from`"));
}

#[test]
fn own_rules_follow_the_roles() {
    use crate::common::{DEDICATED, SEPARATE_PROXIES, WITNESS, shaped};

    for (shape, databases, clients) in [
        (WITNESS, "45 46", "45 46"),
        (SEPARATE_PROXIES, "45 46 47", "45 46 47 49 50"),
        (DEDICATED, "45 46 47", "45 46 47 52 53"),
    ] {
        let rules = shaped(shape, "vip: none").hba_rules(quorate::cluster::Tls::Allow);
        let hosts = |user: &str| {
            let addresses = rules.iter().filter(|rule| rule.user == user).filter_map(|rule| rule.address.as_deref());
            let hosts = addresses.filter_map(|address| address.strip_prefix("192.168.13.")?.strip_suffix("/32"));
            hosts.collect::<Vec<_>>().join(" ")
        };
        assert_eq!(hosts("replicator"), databases);
        assert_eq!([hosts("rewind_user"), hosts("quorate_probe"), hosts("all")], [clients; 3]);
    }
    // Removing a proxy is not a loss of access for clients.
    let lines = |roles| postgresql::hba(&shaped(roles, "vip: none"), quorate::cluster::Tls::Allow);
    assert!(access_losses(&lines(SEPARATE_PROXIES), &lines(&SEPARATE_PROXIES[..4]), Some(24)).is_empty());
}

#[test]
fn rules_are_reviewed_with_the_addresses_of_the_proxies() {
    let problems = |rule: &str| {
        let mut cluster = crate::common::shaped(crate::common::SEPARATE_PROXIES, "vip: 192.168.13.48");
        cluster.postgresql.hba = vec![HbaRule::parse(rule).unwrap()];
        quorate::cluster::hba::review(&cluster).into_values().map(|problem| problem.fault).collect::<Vec<_>>()
    };
    assert_eq!(problems("host shop shop 192.168.13.49/32 reject"), [quorate::cluster::hba::Fault::DependsOnNode]);
    assert_eq!(problems("host shop shop 192.168.13.45/32 reject"), []);
    assert_eq!(problems("host all all samehost reject"), []);
}

/// Returns the lines between the cluster's own rules and the defaults.
fn inventory_lines(rules: &[&str], more: &str) -> Vec<String> {
    let lines = |rules: &[&str]| {
        let cluster = load(rules, more).unwrap().0;
        cluster.hba_rules(cluster.tls).iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let (all, built_in) = (lines(rules), lines(&["# none"]));
    all.into_iter().filter(|line| !built_in.contains(line)).collect()
}

#[test]
fn only_a_rule_that_names_the_superuser_admits_it() {
    let rules = ["host secret all all reject", "host all all 0.0.0.0/0 pam", "host all dba,postgres samenet pam"];
    let first = ["host secret postgres all reject", "host all postgres samenet pam", "host all postgres all reject"];
    assert_eq!(inventory_lines(&rules, ""), [first, rules].concat());
    assert_eq!(verdicts(&rules, ""), "");
    for wildcard in ["host all +staff all pam", "host all /^p all pam"] {
        assert_eq!(inventory_lines(&[wildcard], ""), ["host all postgres all reject", wildcard]);
    }
}

#[test]
fn no_rule_defeats_required_tls() {
    let rule = "hostnossl shop shop all scram-sha-256";
    assert_eq!(inventory_lines(&[rule], "tls: allow"), [rule]);
    assert_eq!(inventory_lines(&[rule], "tls: require"), [""; 0]);
    assert_eq!(verdicts(&[rule], "tls: require"), "warning Q0626 at 0");
}

#[test]
fn omitted_modes_are_those_of_the_installed_cluster_or_of_init() {
    use quorate::cluster::{AccessModes, FirewallMode, Tls};
    let modes = |keys: &str, current| load(&["# none"], keys).unwrap().0.access_modes(current);
    for current in [AccessModes::NEW, AccessModes::UNRECORDED] {
        assert_eq!(modes("", current), current);
        let written = AccessModes { tls: Tls::Allow, firewall: FirewallMode::Leave };
        assert_eq!(modes("tls: allow\nfirewall: leave", current), written);
    }
}
