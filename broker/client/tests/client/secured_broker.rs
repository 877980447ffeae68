//! Tests the security calls of the admin client against an embedded broker with SASL_SSL and an authorizer.

use std::collections::BTreeMap;

use tempfile::TempDir;
use tidemill_client::acl::{
    AclBinding, AclEntry, AclFilter, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};
use tidemill_client::{
    Admin, AdminConfig, AdminError, AlterOperation, BlockingAdmin, ConfigAlteration, ConfigResource,
    ErrorCode, NewTopic, QuotaEntity, SaltedPassword, ScramHash,
};
use tidemill_testkit::{TestBroker, properties};

struct Secured {
    broker: TestBroker,
    folder: TempDir,
}

impl Secured {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        std::fs::write(
            folder.path().join("store.pem"),
            identity.signing_key.serialize_pem() + &identity.cert.pem(),
        )
        .unwrap();
        let broker = TestBroker::with(&[
            ("listeners", "SASL_SSL://127.0.0.1:0"),
            ("ssl.keystore.location", folder.path().join("store.pem").to_str().unwrap()),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            (
                "sasl.scram.initial.credentials",
                "SCRAM-SHA-512=[name=admin,password=admin] SCRAM-SHA-512=[name=old,password=old]",
            ),
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", "User:admin"),
            ("listener.name.sasl_ssl.num.partitions", "has no effect here"),
        ]);
        let warnings = broker.config().warnings;
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        Self { broker, folder }
    }

    fn restart(mut self) -> Self {
        self.broker.restart();
        self
    }

    /// Connects as a user whose password is its name.
    fn admin(&self, user: &str) -> BlockingAdmin {
        let config = AdminConfig::from_properties(&properties(&[
            ("bootstrap.servers", &self.broker.bootstrap_servers()),
            ("security.protocol", "SASL_SSL"),
            ("ssl.ca.location", self.folder.path().join("store.pem").to_str().unwrap()),
            ("sasl.mechanism", "SCRAM-SHA-512"),
            ("sasl.username", user),
            ("sasl.password", user),
        ]));
        Admin::connect(config.unwrap()).unwrap().blocking()
    }

    fn rejects(&self, user: &str) -> bool {
        matches!(self.admin(user).list_topics(), Err(AdminError::Call { source, .. }) if source.is_authentication())
    }
}

fn acl(permission: Permission, prefix: &str) -> AclBinding {
    AclBinding {
        pattern: ResourcePattern {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Prefixed,
            name: prefix.into(),
        },
        entry: AclEntry {
            principal: "User:ann".into(),
            host: "*".into(),
            operation: AclOperation::All,
            permission,
        },
    }
}

#[test]
fn users_acls_and_quotas_are_enforced_and_survive_a_restart() {
    let secured = Secured::start();
    let admin = secured.admin("admin");
    admin.create_topics(["pay", "shop", "shop-secret"].map(|name| NewTopic::new(name, 1)).into()).unwrap();
    admin
        .set_scram_credential(
            "ann",
            &SaltedPassword::new(ScramHash::Sha512, "ann", ScramHash::DEFAULT_ITERATIONS),
        )
        .unwrap();
    admin.delete_scram_credential("old", ScramHash::Sha512).unwrap();
    let acls =
        vec![acl(Permission::Allow, "shop"), acl(Permission::Deny, "shop-"), acl(Permission::Allow, "pay")];
    admin.create_acls(acls.clone()).unwrap().into_iter().for_each(|(_, created)| created.unwrap());
    assert_eq!(admin.delete_acls(&[acls[2].clone().into()]).unwrap(), acls[2..]);
    let entity = QuotaEntity::from([("user".to_owned(), None)]);
    admin.alter_client_quotas(&entity, &[("producer_byte_rate".to_owned(), Some(1e6))].into()).unwrap();

    let secured = secured.restart();
    let admin = secured.admin("admin");
    let ann = secured.admin("ann");
    assert_eq!(admin.describe_acls(&AclFilter::default()).unwrap(), acls[..2]);
    assert_eq!(
        admin.list_client_quotas().unwrap()[&entity],
        BTreeMap::from([("producer_byte_rate".to_owned(), 1e6)])
    );
    assert_eq!(Vec::from_iter(ann.list_topics().unwrap().iter().map(|topic| &*topic.name)), ["shop"]);
    assert_eq!(ann.list_scram_credentials().unwrap_err().code(), Some(ErrorCode::ClusterAuthorizationFailed));
    assert!(secured.rejects("old"), "a restart must not recreate a deleted initial user");
}

#[test]
fn a_request_with_too_many_acls_changes_nothing() {
    let secured = Secured::start();
    let create = |count: usize| {
        let acls = (0..count).map(|index| acl(Permission::Allow, &format!("topic-{index}"))).collect();
        secured.admin("admin").create_acls(acls).unwrap().pop().unwrap().1
    };
    create(5_000).unwrap();
    let error = create(20_000).unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::PolicyViolation), "{error}");
    assert_eq!(secured.restart().admin("admin").describe_acls(&AclFilter::default()).unwrap().len(), 5_000);
}

#[test]
fn a_listener_takes_valid_dynamic_settings_and_rejects_others() {
    let secured = Secured::start();
    let admin = secured.admin("admin");
    let set = |key: &str, value: &str| {
        let change = ConfigAlteration {
            name: format!("listener.name.sasl_ssl.{key}"),
            operation: AlterOperation::Set,
            value: Some(value.to_owned()),
        };
        admin.incremental_alter_configs(&[(ConfigResource::broker(1), vec![change])]).unwrap().remove(0).1
    };
    let error = set("ssl.keystore.location", "/missing.pem").unwrap_err().to_string();
    assert!(error.contains("cannot read /missing.pem"), "{error}");
    assert!(!secured.rejects("admin"));
    set("sasl.enabled.mechanisms", "SCRAM-SHA-256").unwrap();
    assert!(secured.rejects("old"));
}
