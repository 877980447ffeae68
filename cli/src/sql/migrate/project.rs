//! A migrations project: a configuration file and a directory of numbered SQL files.
//!
//! ```text
//! ksql-migrations.properties                  server URL and metadata names
//! migrations/V000001__create_orders.sql       version 1, "create orders"
//! ```

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use md5::{Digest, Md5};
use tidemill_http::{Client, basic_authorization};

/// Name of the project configuration file.
pub(super) const CONFIG_FILE: &str = "ksql-migrations.properties";
const SERVER_URL: &str = "ksql.server.url";
const FOLDER: &str = "migrations";
/// Versions have six digits.
const MAX_VERSION: u32 = 999_999;

#[derive(Debug)]
pub(super) struct Project {
    properties: BTreeMap<String, String>,
    /// The migrations directory.
    folder: PathBuf,
    /// Has the trust store and key store of the `ssl.` keys.
    pub(super) client: Client,
    /// HTTP headers for each request.
    pub(super) headers: BTreeMap<String, String>,
}

/// A migration file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Migration {
    pub(super) version: u32,
    pub(super) name: String,
    pub(super) path: PathBuf,
}

impl Project {
    /// Creates a project in `folder`.
    ///
    /// # Errors
    /// Fails if a project already exists there or the directory is not writable.
    pub(super) fn create(folder: &Path, server_url: &str) -> anyhow::Result<()> {
        let file = folder.join(CONFIG_FILE);
        ensure!(!file.exists(), "{} already exists", file.display());
        let migrations = folder.join(FOLDER);
        fs::create_dir_all(&migrations).with_context(|| format!("cannot create {}", migrations.display()))?;
        write(&file, &format!("{SERVER_URL}={server_url}\n"))
    }

    /// Opens the project that `file` configures.
    ///
    /// # Errors
    /// Fails if the file cannot be read or does not set the server URL.
    pub(super) fn open(file: &Path) -> anyhow::Result<Self> {
        let properties = tidemill_config::read_properties(file)?;
        ensure!(properties.contains_key(SERVER_URL), "{} does not set {SERVER_URL}", file.display());
        let beside = || file.with_file_name(FOLDER);
        let folder = properties.get("ksql.migrations.dir.override").map_or_else(beside, PathBuf::from);
        let mut headers = BTreeMap::new();
        if let Some(name) = properties.get("ksql.auth.basic.username") {
            let password = properties.get("ksql.auth.basic.password").map_or("", String::as_str);
            headers.insert("Authorization".to_owned(), basic_authorization(&format!("{name}:{password}")));
        }
        let mut tls = properties.clone();
        tls.retain(|key, _| key.starts_with("ssl."));
        Ok(Self { client: crate::rest_access::client_of(&tls)?, properties, folder, headers })
    }

    /// Adds the headers of a file to each request.
    pub(super) fn add_headers(&mut self, file: &Path) -> anyhow::Result<()> {
        self.headers.extend(tidemill_config::read_properties(file)?);
        Ok(())
    }

    /// Returns a property of the project configuration.
    pub(super) fn property(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(String::as_str)
    }

    pub(super) fn server_url(&self) -> &str {
        self.property(SERVER_URL).unwrap_or_default()
    }

    /// Returns the migrations in version order.
    ///
    /// # Errors
    /// Fails if the directory cannot be read, a file name is invalid, or two files have the same version.
    pub(super) fn migrations(&self) -> anyhow::Result<Vec<Migration>> {
        let unreadable = || format!("cannot read {}", self.folder.display());
        let mut migrations: Vec<Migration> = Vec::new();
        for entry in fs::read_dir(&self.folder).with_context(unreadable)? {
            let path = entry.with_context(unreadable)?.path();
            if path.extension().is_some_and(|extension| extension == "sql") {
                migrations.push(Migration::at(path)?);
            }
        }
        migrations.sort_by_key(|migration| migration.version);
        for pair in migrations.windows(2) {
            let first = &pair[0];
            let second = &pair[1];
            let path = first.path.display();
            let other = second.path.display();
            ensure!(first.version != second.version, "{path} and {other} have the same version");
        }
        Ok(migrations)
    }

    /// Creates an empty migration file and returns its path.
    ///
    /// # Errors
    /// Fails if the version is out of range or already used.
    pub(super) fn add(&self, version: Option<u32>, description: &str) -> anyhow::Result<PathBuf> {
        let known = self.migrations()?;
        let next = || known.last().map_or(1, |last| last.version + 1);
        let version = version.unwrap_or_else(next);
        ensure!((1..=MAX_VERSION).contains(&version), "the version must be between 1 and {MAX_VERSION}");
        let is_free = known.iter().all(|migration| migration.version != version);
        ensure!(is_free, "a migration with version {version} already exists");
        let is_reserved = |sign: char| sign.is_whitespace() || "/\\:*?\"<>|".contains(sign);
        let name = description.replace(is_reserved, "_");
        let path = self.folder.join(format!("V{version:06}__{name}.sql"));
        write(&path, "")?;
        Ok(path)
    }
}

impl Migration {
    fn at(path: PathBuf) -> anyhow::Result<Self> {
        let parts = || {
            let (version, name) = path.file_stem()?.to_str()?.strip_prefix('V')?.split_once("__")?;
            let is_number = version.len() == 6 && version.bytes().all(|digit| digit.is_ascii_digit());
            let version = version.parse().ok().filter(|version: &u32| is_number && *version > 0)?;
            Some((version, name.replace('_', " ")))
        };
        let (version, name) =
            parts().with_context(|| format!("{} must be named like V000001__name.sql", path.display()))?;
        Ok(Self { version, name, path })
    }

    pub(super) fn text(&self) -> anyhow::Result<String> {
        fs::read_to_string(&self.path).with_context(|| format!("cannot read {}", self.path.display()))
    }

    /// Returns the MD5 of the file, which is used to detect changes.
    pub(super) fn checksum(&self) -> anyhow::Result<String> {
        let hash = Md5::digest(self.text()?.as_bytes());
        Ok(hex::encode(hash))
    }
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}
