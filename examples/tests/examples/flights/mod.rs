//! Runs the flights of January 2013 through the test driver and a broker, and compares the results with a
//! batch computation that shares no code with the topology.

mod batch;
mod broker;
mod late_departures;
mod test_driver;
