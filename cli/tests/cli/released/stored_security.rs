//! The stored SCRAM users, ACLs and quotas, which `data/security.txt` created.

use serde_json::Value;

use super::frozen::{V0_2, VIEWS_ARCHIVE, extends};
use super::servers::start_server;
use crate::process::{Outcome, run, tidemill};

const SHA_256: &str = "SCRAM-SHA-256";
const SHA_512: &str = "SCRAM-SHA-512";

struct Login<'a> {
    kafka: &'a str,
    user: &'a str,
    password: &'a str,
    mechanism: &'a str,
}

impl Login<'_> {
    /// Runs a command with space-separated `arguments`.
    fn run(&self, arguments: &str) -> Outcome {
        let Self { kafka, user, password, mechanism } = self;
        let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
        let mut command = tidemill(&[]);
        command.args(arguments.split(' ')).args(["-b", kafka, "-Xsecurity.protocol=SASL_PLAINTEXT"]);
        command.arg(format!("-Xsasl.mechanism={mechanism}"));
        command
            .arg(format!(r#"-Xsasl.jaas.config={module} required username="{user}" password="{password}";"#));
        run(&mut command, b"")
    }
}

#[test]
fn stored_users_acls_and_quotas_are_listed_and_enforced() {
    let folder = V0_2.unpack(VIEWS_ARCHIVE);
    std::fs::copy(V0_2.path("data/secured-broker.properties"), folder.path().join("broker.properties"))
        .unwrap();
    let broker = start_server(folder.path(), "broker --config broker.properties");
    let kafka = broker.address("kafka");

    let admin = Login { kafka, user: "admin", password: "admin-secret", mechanism: SHA_512 };
    for kind in ["acl", "user", "quota"] {
        let output = admin.run(&format!("{kind} list -o jsonl")).succeeded();
        let listed: Vec<Value> = output.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let frozen = V0_2.json_lines(&format!("data/{kind}s.jsonl"));
        assert_eq!(listed.len(), frozen.len(), "{output}");
        for row in &frozen {
            assert!(listed.iter().any(|found| extends(found, row)), "{row} is not in {output}");
        }
    }

    let writer = Login { kafka, user: "writer", password: "writer-secret", mechanism: SHA_256 };
    writer.run("produce app-public --value second").succeeded();
    writer.run("consume app-public --from-beginning").failed(1, &["TOPIC_AUTHORIZATION_FAILED"]);
    let reader = Login { kafka, user: "reader", password: "reader-secret", mechanism: SHA_512 };
    assert_eq!(reader.run("consume app-public --from-beginning --raw").succeeded(), "first\nsecond\n");
    reader.run("consume app-private --from-beginning").failed(1, &["TOPIC_AUTHORIZATION_FAILED"]);
    reader.run("produce app-public --value denied").failed(1, &["AUTHORIZATION_FAILED"]);
    Login { mechanism: SHA_256, ..reader }.run("topic list").succeeded();

    let replaced = Login { password: "old-secret", ..reader };
    let deleted = Login { user: "deleted", password: "deleted-secret", ..reader };
    for login in [replaced, deleted] {
        login.run("topic list").failed(1, &["uthentication"]);
    }
}
