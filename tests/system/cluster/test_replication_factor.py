"""Topics that are created while a broker is down do not silently get fewer replicas."""

from system.cluster.cluster_case import ClusterCase
from system.registry.deployment import Registry


class ReplicationFactorTest(ClusterCase):
    def require_three_replicas_of_the_schemas(self) -> None:
        (partition,) = self.clients.partitions("_schemas")
        self.assertCountEqual(partition.replicas, [1, 2, 3])

    def test_schemas_topic_gets_a_replica_on_a_stopped_broker(self) -> None:
        cluster = self.define(3).start()
        cluster[3].stop()
        with Registry(cluster.bootstrap).start():
            self.require_three_replicas_of_the_schemas()

    def test_registry_waits_for_brokers_that_have_never_run(self) -> None:
        cluster = self.define(1, {"cluster.enable": "true"}).start()
        with Registry(cluster.bootstrap).launch() as registry:
            for node_id in (2, 3):
                cluster.add(node_id, "broker").start()
            registry.wait_until_ready()
            self.require_three_replicas_of_the_schemas()
