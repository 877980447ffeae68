//! `tidemill dev --secure`: creates a certificate and an admin user, and the configurations that use them.
//!
//! ```text
//! security/                readable only by its owner
//!   ca.pem                 the CA that clients trust; its key is not kept
//!   server.pem             the key and certificate of all listeners
//!   client.properties      the admin's client file; written last
//! ```

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use anyhow::Context;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose};
use tidemill_client::Properties;
use tidemill_config::read_properties;
use tidemill_credentials::{JaasEntry, random_secret};

use crate::sql::embedded::{SECURITY_FOLDER, path, properties};

const ADMIN: &str = "admin";

/// The credentials of a secured development environment.
pub(super) struct Secured {
    folder: PathBuf,
    password: String,
}

impl Secured {
    /// Reads the credentials under `data_dir`, and creates them at the first start. `hosts` go into a new certificate.
    pub(super) fn open(data_dir: &Path, hosts: Vec<String>) -> anyhow::Result<Self> {
        let folder = std::path::absolute(data_dir.join(SECURITY_FOLDER))?;
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        created.with_context(|| format!("cannot create {}", folder.display()))?;
        let mut secured = Self { folder, password: random_secret() };
        if !secured.file("server.pem").exists() {
            secured.create_certificate(hosts)?;
        }
        if secured.client_file().exists() {
            secured.password = secured.stored_password()?;
        } else {
            // The password must be on disk before the broker stores its hash.
            secured.write_client_file("127.0.0.1:9092")?;
        }
        Ok(secured)
    }

    pub(super) fn client_file(&self) -> PathBuf {
        self.file("client.properties")
    }

    /// Writes the admin's client file, for the broker's current address.
    pub(super) fn write_client_file(&self, bootstrap_servers: &str) -> anyhow::Result<()> {
        let lines =
            self.client()?.into_iter().map(|(key, value)| format!("{key}={}\n", value.replace('\\', "\\\\")));
        self.write(
            "client.properties",
            &format!("bootstrap.servers={bootstrap_servers}\n{}", lines.collect::<String>()),
        )
    }

    /// Returns the keys of the admin's Kafka clients.
    pub(super) fn client(&self) -> anyhow::Result<Properties> {
        let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
        Ok(properties([
            ("security.protocol", "SASL_SSL"),
            ("sasl.mechanism", "SCRAM-SHA-512"),
            (
                "sasl.jaas.config",
                &format!("{module} required username=\"{ADMIN}\" password=\"{}\";", self.password),
            ),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.location", path(&self.file("ca.pem"))?),
        ]))
    }

    /// Returns the keys of the broker.
    pub(super) fn broker(&self, listen: &str) -> anyhow::Result<Properties> {
        Ok(properties([
            ("listeners", &format!("SASL_SSL://{listen}")),
            ("ssl.keystore.location", path(&self.file("server.pem"))?),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256"),
            (
                "sasl.scram.initial.credentials",
                &format!("SCRAM-SHA-512=[name={ADMIN},password=\"{}\"]", self.password),
            ),
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", &format!("User:{ADMIN}")),
        ]))
    }

    /// Returns the keys of the admin's registry clients.
    pub(super) fn registry_client(&self) -> anyhow::Result<Properties> {
        Ok(properties([
            ("schema.registry.basic.auth.user.info", &format!("{ADMIN}:{}", self.password)),
            ("schema.registry.ssl.truststore.location", path(&self.file("ca.pem"))?),
        ]))
    }

    /// Returns the keys of the SQL server, the Connect worker or the registry.
    pub(super) fn server(&self, listen: &str) -> anyhow::Result<Properties> {
        let mut keys = self.client()?;
        keys.extend(properties([
            ("listeners", &format!("https://{listen}")),
            ("listeners.https.ssl.keystore.location", path(&self.file("server.pem"))?),
            ("listeners.https.ssl.truststore.location", path(&self.file("ca.pem"))?),
            ("authentication.method", "BASIC"),
            ("super.users", &format!("User:{ADMIN}")),
        ]));
        Ok(keys)
    }

    /// Returns the key with which the admin logs in to the Postgres port by SCRAM.
    pub(super) fn postgres_login(&self) -> (String, String) {
        (format!("tidemill.postgres.password.{ADMIN}"), self.password.clone())
    }

    fn stored_password(&self) -> anyhow::Result<String> {
        let file = self.client_file();
        let entry =
            read_properties(&file)?.get("sasl.jaas.config").and_then(|text| JaasEntry::parse(text).ok());
        let password = entry.and_then(|mut entry| entry.options.remove("password"));
        password.with_context(|| {
            format!("{} has no sasl.jaas.config with the password of {ADMIN}", file.display())
        })
    }

    fn create_certificate(&self, mut hosts: Vec<String>) -> anyhow::Result<()> {
        let mut authority = CertificateParams::default();
        authority.distinguished_name.push(DnType::CommonName, "Tidemill development CA");
        authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
        hosts.extend(["localhost", "127.0.0.1", "::1"].map(str::to_owned));
        hosts.sort();
        hosts.dedup();
        let mut server = CertificateParams::new(hosts)?;
        let key = KeyPair::generate()?;
        server.distinguished_name.push(DnType::CommonName, "localhost");
        server.use_authority_key_identifier_extension = true;
        self.write("ca.pem", &authority.pem())?;
        self.write("server.pem", &(key.serialize_pem() + &server.signed_by(&key, &authority)?.pem()))
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Replaces a file atomically.
    fn write(&self, name: &str, text: &str) -> anyhow::Result<()> {
        let file = self.file(name);
        let temporary = self.file("new");
        let write = || {
            let mut output =
                OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
            output.write_all(text.as_bytes())?;
            output.sync_all()?;
            fs::rename(&temporary, &file)
        };
        write().with_context(|| format!("cannot write {}", file.display()))
    }
}
