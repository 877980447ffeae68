//! Integration tests of the log through its public API, [`tidemill_log::PartitionLog`].

#[cfg(test)]
mod append_and_read;
#[cfg(test)]
mod batches;
#[cfg(test)]
mod closed;
#[cfg(test)]
mod compacted;
#[cfg(test)]
mod compaction;
#[cfg(test)]
mod compaction_model;
#[cfg(test)]
mod golden;
#[cfg(test)]
mod maintenance;
#[cfg(test)]
mod missing_segments;
#[cfg(test)]
mod power_loss;
#[cfg(test)]
mod producers;
#[cfg(test)]
mod recovery;
#[cfg(test)]
mod scrub;
#[cfg(test)]
mod timestamps;
#[cfg(test)]
mod validation;
