//! Checks the dependencies between packages and where dependency versions are declared.

use std::collections::BTreeMap;

use super::tree;

/// Packages that any other package may depend on.
const SHARED: [&str; 6] = [
    "tidemill-environment",
    "tidemill-config",
    "tidemill-access",
    "tidemill-json",
    "tidemill-recovery",
    "tidemill-text",
];
/// All other permitted dependencies.
const ALLOWED: [(&str, &[&str]); 42] = [
    ("tidemill-access", &[]),
    ("tidemill-recovery", &[]),
    ("tidemill-text", &[]),
    ("tidemill-json", &[]),
    ("tidemill-environment", &[]),
    ("tidemill-config", &[]),
    ("tidemill-http", &["tidemill-credentials"]),
    ("tidemill-http-server", &["tidemill-http", "tidemill-client", "tidemill-credentials"]),
    ("tidemill-protocol", &[]),
    ("tidemill-protocol-generator", &[]),
    ("tidemill-log", &["tidemill-protocol"]),
    ("tidemill-credentials", &[]),
    ("tidemill-client", &["tidemill-protocol", "tidemill-credentials"]),
    ("tidemill-cuts", &["tidemill-client"]),
    ("tidemill-broker", &["tidemill-protocol", "tidemill-log", "tidemill-http", "tidemill-credentials"]),
    ("tidemill-schemas", &[]),
    (
        "tidemill-registry-client",
        &["tidemill-schemas", "tidemill-client", "tidemill-credentials", "tidemill-http"],
    ),
    ("tidemill-registry", &["tidemill-schemas", "tidemill-client", "tidemill-http", "tidemill-http-server"]),
    ("tidemill-converters", &["tidemill-schemas", "tidemill-connect-api"]),
    (
        "tidemill-streams",
        &[
            "tidemill-client",
            "tidemill-cuts",
            "tidemill-http",
            "tidemill-http-server",
            "tidemill-registry-client",
            "tidemill-connect-api",
            "tidemill-converters",
            "tidemill-schemas",
        ],
    ),
    ("tidemill-connect-api", &[]),
    ("tidemill-date-format", &[]),
    (
        "tidemill-connect",
        &[
            "tidemill-cuts",
            "tidemill-connect-api",
            "tidemill-date-format",
            "tidemill-converters",
            "tidemill-schemas",
            "tidemill-registry-client",
            "tidemill-client",
            "tidemill-http",
            "tidemill-http-server",
        ],
    ),
    ("tidemill-connectors", &["tidemill-connect-api", "tidemill-converters", "tidemill-schemas"]),
    (
        "tidemill-sql-core",
        &[
            "tidemill-client",
            "tidemill-connect-api",
            "tidemill-converters",
            "tidemill-date-format",
            "tidemill-registry-client",
            "tidemill-schemas",
            "tidemill-streams",
        ],
    ),
    (
        "tidemill-sql-ksql",
        &[
            "tidemill-client",
            "tidemill-connect-api",
            "tidemill-converters",
            "tidemill-date-format",
            "tidemill-registry-client",
            "tidemill-sql-core",
            "tidemill-streams",
        ],
    ),
    ("tidemill-sql-files", &["tidemill-sql-core"]),
    ("tidemill-sql-postgres", &["tidemill-sql-core"]),
    (
        "tidemill-sql-standard",
        &["tidemill-client", "tidemill-sql-core", "tidemill-sql-ksql", "tidemill-sql-postgres"],
    ),
    (
        "tidemill-sql-views",
        &[
            "tidemill-client",
            "tidemill-sql-core",
            "tidemill-sql-ksql",
            "tidemill-sql-postgres",
            "tidemill-sql-standard",
            "tidemill-streams",
        ],
    ),
    (
        "tidemill-sql",
        &[
            "tidemill-client",
            "tidemill-connect-api",
            "tidemill-converters",
            "tidemill-credentials",
            "tidemill-cuts",
            "tidemill-date-format",
            "tidemill-http",
            "tidemill-http-server",
            "tidemill-registry-client",
            "tidemill-sql-core",
            "tidemill-sql-files",
            "tidemill-sql-ksql",
            "tidemill-sql-standard",
            "tidemill-sql-views",
            "tidemill-streams",
        ],
    ),
    (
        "tidemill-console",
        &[
            "tidemill-client",
            "tidemill-connect-api",
            "tidemill-http",
            "tidemill-http-server",
            "tidemill-registry-client",
            "tidemill-schemas",
        ],
    ),
    ("tidemill-examples", &["tidemill-streams", "tidemill-client"]),
    (
        "tidemill",
        &[
            "tidemill-broker",
            "tidemill-client",
            "tidemill-streams",
            "tidemill-connect",
            "tidemill-connectors",
            "tidemill-sql",
            "tidemill-sql-files",
            "tidemill-console",
            "tidemill-examples",
            "tidemill-schemas",
            "tidemill-registry",
            "tidemill-registry-client",
            "tidemill-credentials",
            "tidemill-http",
        ],
    ),
    ("tidemill-benches", &["tidemill-client", "tidemill-connect-api", "tidemill-streams"]),
    (
        "tidemill-fuzz",
        &[
            "tidemill-protocol",
            "tidemill-protocol-generator",
            "tidemill-credentials",
            "tidemill-connectors",
            "tidemill-converters",
            "tidemill-schemas",
            "tidemill-sql",
            "tidemill-sql-files",
        ],
    ),
    ("tidemill-history", &[]),
    ("tidemill-testkit", &["tidemill-broker", "tidemill-client", "tidemill-protocol"]),
    ("tidemill-tidy", &[]),
    ("with-sqlx", &[]),
    ("cdc-enrichment", &["tidemill-streams", "tidemill-registry-client"]),
    ("order-service", &["tidemill-streams", "tidemill-client"]),
];
/// External crates that only the listed packages may use.
const ONLY_USER: [(&str, &[&str]); 3] = [
    ("datafusion", &["tidemill-sql-standard", "tidemill-sql-views", "tidemill-sql"]),
    ("rocksdb", &["tidemill-streams"]),
    ("ureq", &["tidemill-benches", "tidemill-testkit"]),
];

struct Manifest {
    path: String,
    name: String,
    /// Dependency lines by manifest section.
    sections: BTreeMap<String, Vec<String>>,
}

fn manifests() -> Vec<Manifest> {
    let paths = tree::files("Cargo.toml").into_iter().filter(|path| path != "Cargo.toml");
    paths
        .map(|path| {
            let text = tree::read(&path);
            let mut section = String::new();
            let mut name = String::new();
            let mut sections: BTreeMap<String, Vec<String>> = BTreeMap::new();
            for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
            {
                if let Some(header) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
                    section = header.to_owned();
                } else if section == "package" && line.starts_with("name") {
                    name = line.split('"').nth(1).expect("a name is quoted").to_owned();
                } else if section.ends_with("dependencies") {
                    sections.entry(section.clone()).or_default().push(line.to_owned());
                }
            }
            Manifest { path, name, sections }
        })
        .collect()
}

fn dependency_name(line: &str) -> &str {
    line.split(['.', ' ', '=']).next().unwrap_or(line)
}

#[test]
fn package_dependencies_follow_the_layering() {
    let mut findings = Vec::new();
    for manifest in manifests() {
        let Some((_, allowed)) = ALLOWED.iter().find(|(name, _)| *name == manifest.name) else {
            findings.push(format!("{}: package {} is not in ALLOWED", manifest.path, manifest.name));
            continue;
        };
        for dependency in
            manifest.sections.get("dependencies").into_iter().flatten().map(|line| dependency_name(line))
        {
            let ours = dependency == "tidemill" || dependency.starts_with("tidemill-");
            let is_shared = SHARED.contains(&dependency);
            if ours && !is_shared && !allowed.contains(&dependency) {
                findings.push(format!("{} must not depend on {dependency}", manifest.name));
            }
            if ONLY_USER.iter().any(|(name, users)| *name == dependency && !users.contains(&&*manifest.name))
            {
                findings.push(format!("{} must not use {dependency}", manifest.name));
            }
        }
    }
    tree::assert_none(&findings, "these dependencies violate the layering; remove them or update ALLOWED");
}

#[test]
fn versions_are_declared_in_the_workspace() {
    let mut findings = Vec::new();
    // Users copy the example crates, so those cannot refer to the workspace.
    for manifest in manifests().into_iter().filter(|manifest| manifest.name.starts_with("tidemill")) {
        for line in manifest.sections.values().flatten() {
            let keys = [".workspace = true", ".optional = true", ".default-features = true", ".features = ["];
            if !keys.iter().any(|key| line.contains(key)) {
                findings.push(format!("{}: {line}", manifest.path));
            }
        }
    }
    tree::assert_none(
        &findings,
        "declare versions in [workspace.dependencies], and use `.workspace = true` here",
    );
}

#[test]
fn every_workspace_dependency_has_a_reason() {
    let text = tree::read("Cargo.toml");
    let table = text.split("[workspace.dependencies]").nth(1).expect("the root has the table");
    let table = table.split("\n[").next().unwrap_or(table);
    let lines = table.lines().filter(|line| line.contains('=') && !line.starts_with("tidemill-"));
    let findings: Vec<String> = lines.filter(|line| !line.contains('#')).map(str::to_owned).collect();
    tree::assert_none(&findings, "add a `#` comment that explains why each dependency is needed");
}

#[test]
fn handlers_touch_no_file_and_no_socket() {
    let forbidden = ["std::fs", "std::net::Tcp", "tokio::net", "tokio::fs", "tidemill_log::Disk"];
    let handlers = tree::files(".rs").into_iter().filter(|path| path.starts_with("broker/src/handlers/"));
    let findings: Vec<String> =
        handlers.filter(|path| forbidden.iter().any(|name| tree::read(path).contains(name))).collect();
    tree::assert_none(&findings, "handlers must not do I/O; call a partition, the metadata or a coordinator");
}

#[test]
fn streams_modules_import_only_from_lower_layers() {
    const LAYERS: [&str; 4] = ["state", "operator", "topology", "dsl"];
    let mut findings = Vec::new();
    for path in tree::files(".rs") {
        let is_in = |layer: &&str| path.starts_with(&format!("streams/src/{layer}/"));
        let Some(level) = LAYERS.iter().position(is_in) else { continue };
        let text = tree::read(&path);
        let code = text.split("#[cfg(test)]").next().unwrap_or_default();
        let higher = LAYERS[level + 1..].iter().chain(&["runtime", "queries", "testing"]);
        let imported = higher.filter(|module| code.contains(&format!("crate::{module}::")));
        findings.extend(imported.map(|module| format!("{path} imports {module}")));
    }
    tree::assert_none(&findings, "move the shared items into a lower layer");
}

/// `tests/system/security/broker` compares the checks themselves with Apache Kafka's.
#[test]
fn every_api_handler_checks_a_permission() {
    const OPEN_TO_ALL: [&str; 3] = ["api_versions", "sasl_handshake", "sasl_authenticate"];
    const CHECKS: [&str; 4] = ["AclOperation::", "may_describe(", "cluster_operations(", "authorize_"];
    let handlers = tree::files(".rs").into_iter().filter(|path| path.starts_with("broker/src/handlers/"));
    let handlers: Vec<String> = handlers
        .filter(|path| tree::read(path).contains("VERSIONS") || path.ends_with("/produce.rs"))
        .collect();
    let is_exempt = |path: &str| {
        ["mod", "call"].iter().chain(&OPEN_TO_ALL).any(|name| path.ends_with(&format!("/{name}.rs")))
    };
    let is_checked = |path: &str| CHECKS.iter().any(|check| tree::read(path).contains(check));
    assert!(handlers.len() > 40, "{handlers:?}");
    let findings: Vec<String> =
        handlers.into_iter().filter(|path| !is_exempt(path) && !is_checked(path)).collect();
    tree::assert_none(&findings, "authorize the request through its context, or add the API to OPEN_TO_ALL");
}
