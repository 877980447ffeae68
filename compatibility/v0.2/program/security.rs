//! The evaluation of ACLs, the SCRAM exchange, and the administration of users, ACLs and quotas.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use tidemill_access::{Identity, Policy};
use tidemill_client::acl::{
    AclBinding, AclEntry, AclFilter, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};
use tidemill_client::{Admin, AdminConfig, BlockingAdmin, NewTopic, QuotaEntity, SaltedPassword, ScramHash};
use tidemill_credentials::{JaasEntry, ScramClient, ScramRequest, ScramServer};

use super::{eventually, properties, start_broker};

const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

/// Allows `ada` every operation on the topics whose names start with `ada-`.
fn acl() -> AclBinding {
    AclBinding {
        pattern: ResourcePattern {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Prefixed,
            name: "ada-".to_owned(),
        },
        entry: AclEntry {
            principal: "User:ada".to_owned(),
            host: "*".to_owned(),
            operation: AclOperation::All,
            permission: Permission::Allow,
        },
    }
}

fn password() -> SaltedPassword {
    SaltedPassword::new(ScramHash::Sha512, "ada-secret", ScramHash::DEFAULT_ITERATIONS)
}

pub fn policies() {
    let policy = Policy::new("User:admin", false).unwrap();
    let may_create = |user: &str, topic: &str| {
        let identity = Identity::new(user, Ipv4Addr::LOCALHOST.into());
        let permissions = policy.permissions(identity, Arc::new([acl()].into_iter().collect()));
        permissions.allows(AclOperation::Create, ResourceType::Topic, topic)
    };
    assert!(may_create("ada", "ada-orders"));
    assert!(!may_create("ada", "orders"));
    assert!(!may_create("bob", "ada-orders"));
    assert!(may_create("admin", "orders"));
}

pub fn scram_exchange() {
    let credential = password().credential();
    let is_accepted = |given: &str| {
        let mut client = ScramClient::new(ScramHash::Sha512, "ada", false);
        let request = ScramRequest::parse(client.first_message().as_bytes()).unwrap();
        let server = ScramServer::new(ScramHash::Sha512, request, Some(credential.clone()));
        let proof = client.final_message(server.challenge().as_bytes(), given).unwrap();
        server.finish(proof.as_bytes()).is_ok_and(|signature| client.verify(signature.as_bytes()).is_ok())
    };
    assert!(is_accepted("ada-secret"));
    assert!(!is_accepted("other"));
}

fn log_in(bootstrap: &str, user: &str) -> BlockingAdmin {
    let jaas = format!(r#"{SCRAM_MODULE} required username="{user}" password="{user}-secret";"#);
    assert_eq!(JaasEntry::parse(&jaas).unwrap().options["username"], user);
    let config = AdminConfig::from_properties(&properties(&[
        ("bootstrap.servers", bootstrap),
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "SCRAM-SHA-512"),
        ("sasl.jaas.config", &jaas),
    ]));
    Admin::connect(config.unwrap()).unwrap().blocking()
}

pub fn administration(folder: &Path) {
    let secured = [
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
        ("sasl.scram.initial.credentials", "SCRAM-SHA-512=[name=admin,password=admin-secret]"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:admin"),
    ];
    let broker = start_broker(folder, &secured);
    let admin = log_in(&broker.bootstrap_servers(), "admin");
    let users =
        || Vec::from_iter(admin.list_scram_credentials().unwrap().into_iter().map(|listed| listed.user));
    admin.set_scram_credential("ada", &password()).unwrap();
    eventually(vec!["ada".to_owned(), "admin".to_owned()], users);
    admin.create_acls(vec![acl()]).unwrap().remove(0).1.unwrap();
    let filter = AclFilter::from(acl());
    eventually(vec![acl()], || admin.describe_acls(&filter).unwrap());

    let ada = log_in(&broker.bootstrap_servers(), "ada");
    let creates = |topic: &str| ada.create_topics(vec![NewTopic::new(topic, 1)]).unwrap().remove(0).1.is_ok();
    assert!(creates("ada-orders"));
    assert!(!creates("orders"));

    let entity = QuotaEntity::from([("user".to_owned(), Some("ada".to_owned()))]);
    let rate = "producer_byte_rate".to_owned();
    admin.alter_client_quotas(&entity, &BTreeMap::from([(rate.clone(), Some(1024.0))])).unwrap();
    let quotas = BTreeMap::from([(entity, BTreeMap::from([(rate, 1024.0)]))]);
    eventually(quotas, || admin.list_client_quotas().unwrap());

    assert_eq!(admin.delete_acls(&[filter]).unwrap(), [acl()]);
    admin.delete_scram_credential("ada", ScramHash::Sha512).unwrap();
    eventually(vec!["admin".to_owned()], users);
}
