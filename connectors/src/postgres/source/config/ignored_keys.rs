//! The keys of Debezium's connector that have no effect.

/// Returns Debezium keys that are accepted but have no effect, because the feature is absent or its behaviour
/// is fixed.
pub(crate) fn ignored() -> impl Iterator<Item = &'static str> {
    const NAMES: &str = "custom.metric.tags database.connection.factory.class \
        database.initial.statements database.query.timeout.ms database.sslfactory database.sslpassword \
        database.tcpKeepAlive errors.max.retries \
        extended.headers.enabled flush.lsn.source guardrail.collections.limit.action \
        guardrail.collections.max \
        incremental.snapshot.watermarking.strategy legacy.snapshot.max.threads lsn.flush.timeout.action \
        lsn.flush.timeout.ms max.queue.size.in.bytes notification.enabled.channels \
        offset.mismatch.strategy poll.dispatch.interval.ms poll.interval.ms read.only \
        retriable.restart.connector.wait.ms schema.refresh.mode \
        signal.enabled.channels slot.max.retries slot.retry.delay.ms slot.stream.params \
        snapshot.delay.ms snapshot.isolation.mode snapshot.lock.timeout.ms snapshot.locking.mode \
        snapshot.mode.configuration.based.snapshot.on.schema.error \
        snapshot.mode.configuration.based.snapshot.schema snapshot.query.mode \
        statistics.metrics.enabled streaming.delay.ms \
        topic.cache.size topic.heartbeat.name xmin.fetch.interval.ms";
    NAMES.split(' ')
}
