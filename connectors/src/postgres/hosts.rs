//! URLs that name several servers, of which the connectors use the primary.

use sqlx::postgres::PgConnectOptions;

use super::connection::{TlsFiles, connect};

/// Returns one URL for each host of `scheme://user@host:port,host:port/database`.
pub(super) fn split(url: &str) -> Vec<String> {
    let Some((scheme, rest)) = url.split_once("//") else { return vec![url.to_owned()] };
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let (credentials, hosts) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
    hosts.split(',').map(|host| format!("{scheme}//{credentials}{host}{path}")).collect()
}

/// Returns the index of the first server that is a primary. Without one, that is the first server that is down, whose
/// error the caller will then report, and retry.
pub(super) async fn primary(servers: &[PgConnectOptions], files: &TlsFiles) -> usize {
    let mut unreachable = None;
    for (index, server) in servers.iter().enumerate().filter(|_| servers.len() > 1) {
        let is_standby = async {
            let query = sqlx::raw_sql("SELECT WHERE pg_is_in_recovery()");
            Ok::<bool, sqlx::Error>(!query.fetch_all(&mut connect(server, files).await?).await?.is_empty())
        };
        match is_standby.await {
            Ok(false) => return index,
            Ok(true) => {}
            Err(_) => unreachable = unreachable.or(Some(index)),
        }
    }
    unreachable.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_host_keeps_the_credentials_and_the_database() {
        assert_eq!(
            split("postgres://u:p,w@a:1,[::1]:2/db?options=x,y"),
            ["postgres://u:p,w@a:1/db?options=x,y", "postgres://u:p,w@[::1]:2/db?options=x,y"]
        );
    }
}
