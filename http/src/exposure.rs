//! Warns about a listener that other hosts can reach although it is not secured.

use std::net::SocketAddr;

/// Logs a warning unless `address` is a loopback address. `risk` says which protection is missing and how to add it.
pub fn warn_if_exposed(listener: &str, address: SocketAddr, risk: &str) {
    if !address.ip().to_canonical().is_loopback() {
        tidemill_config::warn(&format_args!(
            "*** INSECURE: {listener} accepts connections from other hosts on {address} {risk} ***"
        ));
    }
}
