//! `tidemill user`: creates, lists and deletes SCRAM users.

use std::io::{self, IsTerminal};
use std::num::NonZeroU32;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use serde::Serialize;
use tidemill_client::{SaltedPassword, ScramHash};
use tidemill_credentials::random_secret;

use crate::arguments::Output;
use crate::connection::Connection;
use crate::output::{self, Row};

/// Arguments of `tidemill user`.
#[derive(Debug, Args)]
pub(crate) struct UserArguments {
    #[command(subcommand)]
    command: UserCommand,
}

#[derive(Debug, Subcommand)]
enum UserCommand {
    /// Create a user or change a password; prints a random password unless --password-stdin is given
    #[command(alias = "create")]
    Set {
        /// User name, without `User:`
        name: String,
        /// Read the password from the first line of stdin
        #[arg(long)]
        password_stdin: bool,
        /// SCRAM-SHA-256 or SCRAM-SHA-512 [default: both, so that no old password remains]
        #[arg(long, value_parser = mechanism)]
        mechanism: Option<ScramHash>,
        /// PBKDF2 iterations, from 4096 to 16384
        #[arg(long, value_name = "N", default_value_t = ScramHash::DEFAULT_ITERATIONS)]
        iterations: NonZeroU32,
        #[command(flatten)]
        connection: Connection,
    },
    /// List users and their mechanisms
    List {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        connection: Connection,
    },
    /// Delete a user's credentials; ACLs and open connections remain
    Delete {
        /// User name
        name: String,
        #[command(flatten)]
        connection: Connection,
    },
}

#[derive(Serialize)]
struct UserRow {
    user: String,
    mechanism: &'static str,
    iterations: i32,
}

impl Row for UserRow {
    const TITLES: &'static [&'static str] = &["USER", "MECHANISM", "ITERATIONS"];

    fn cells(&self) -> Vec<String> {
        vec![output::printable(&self.user), self.mechanism.to_owned(), self.iterations.to_string()]
    }
}

pub(crate) fn run(arguments: &UserArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        UserCommand::Set { name, password_stdin, mechanism, iterations, connection } => {
            ensure!(!name.starts_with("User:"), "write the user name without `User:`");
            ensure!(
                ScramHash::ITERATIONS.contains(&iterations.get()),
                "--iterations must be from 4096 to 16384"
            );
            let admin = connection.admin()?;
            let password = if *password_stdin { read_password()? } else { random_secret() };
            for hash in ScramHash::ALL.into_iter().filter(|hash| mechanism.is_none_or(|only| only == *hash)) {
                admin.set_scram_credential(name, &SaltedPassword::new(hash, &password, *iterations))?;
            }
            eprintln!("set the password of user {}", output::printable(name));
            if !password_stdin {
                output::write(&format!("{password}\n"))?;
            }
        }
        UserCommand::List { output, connection } => {
            let rows = connection.admin()?.list_scram_credentials()?.into_iter().map(|listing| UserRow {
                user: listing.user,
                mechanism: listing.mechanism.mechanism(),
                iterations: listing.iterations,
            });
            output::print(&rows.collect::<Vec<_>>(), output.format)?;
        }
        UserCommand::Delete { name, connection } => {
            let admin = connection.admin()?;
            let mut credentials = admin.list_scram_credentials()?;
            credentials.retain(|credential| credential.user == *name);
            ensure!(
                !credentials.is_empty(),
                "user {name} has no SCRAM credential; `tidemill user list` shows the users"
            );
            credentials
                .iter()
                .try_for_each(|credential| admin.delete_scram_credential(name, credential.mechanism))?;
            eprintln!("deleted user {}", output::printable(name));
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn read_password() -> anyhow::Result<String> {
    ensure!(!io::stdin().is_terminal(), "a terminal would show the password; pipe it to --password-stdin");
    let line = io::stdin().lines().next().transpose().context("cannot read the password from stdin")?;
    let password = line.unwrap_or_default().trim_start_matches('\u{feff}').to_owned();
    ensure!(!password.is_empty(), "the password on stdin is empty");
    Ok(password)
}

fn mechanism(argument: &str) -> Result<ScramHash, &'static str> {
    ScramHash::from_mechanism(argument).ok_or("expected SCRAM-SHA-256 or SCRAM-SHA-512")
}
