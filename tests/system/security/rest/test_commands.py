"""The commands `tidemill acl`, `tidemill user` and `tidemill quota`."""

from system.security.rest.deployment import TestCase, cluster
from system.support.commands import run, succeeded
from system.support.files import TIDEMILL


class Commands(TestCase):
    def setUp(self):
        self.kafka = cluster()

    def assert_errors(self, cases, user="admin"):
        for arguments, message in cases:
            with self.subTest(arguments):
                self.assert_fails(self.kafka.command(arguments, user), message)

    def test_acls_are_added_listed_and_removed(self):
        def acls(options):
            columns = ["permission", "operation", "resource_type", "pattern_type", "name", "host"]
            listed = self.kafka.listing(f"acl list --principal User:ann {options}")
            return sorted(" ".join(acl[column] for column in columns) for acl in listed)

        self.kafka.add_users("ann")
        self.kafka.admin("topic create shop.orders")
        allow = "--allow-principal User:ann --operation Read,Write --resource-pattern-type prefixed --topic shop."
        deny = "--deny-principal ann --operation Write --topic shop.orders --host 127.0.0.1"
        produce = "produce shop.orders --value v"
        self.kafka.admin(f"acl add {allow}")
        succeeded(self.kafka.command(produce, "ann"))
        self.kafka.admin(f"acl add {deny}")
        self.assert_fails(self.kafka.command(produce, "ann"), "AUTHORIZATION_FAILED")
        allowed = ["allow read topic prefixed shop. *", "allow write topic prefixed shop. *"]
        self.assertEqual(acls("--topic shop.orders"), [*allowed, "deny write topic literal shop.orders 127.0.0.1"])
        self.assertEqual(acls("--topic shop.other"), allowed)
        self.kafka.admin(f"acl remove {deny}")
        self.assertEqual(acls(""), allowed)
        self.kafka.admin(f"acl remove {allow}")
        self.assertEqual(acls(""), [])

    def test_acl_errors(self):
        before = self.kafka.listing("acl list")
        self.assert_errors(
            [
                ("acl add --operation Read --topic t", "--allow-principal"),
                ("acl add --allow-principal bob --operation Read", "name a resource"),
                ("acl add --allow-principal bob --operation Fly --topic t", "invalid operation Fly"),
                ("acl add --deny-principal bob --operation Read --topic t --host other.invalid", "IP address"),
                ("acl add --allow-principal bob --operation Read --topic t --resource-pattern-type match", "match"),
                ("acl remove --allow-principal bob --operation Read --topic t", "no ACL"),
            ]
        )
        self.assertEqual(self.kafka.listing("acl list"), before)

    def test_users_are_created_changed_and_deleted(self):
        def log_in(secret):
            login = {"sasl.jaas.config": None, "sasl.username": "carl", "sasl.password": secret}
            properties = {**self.kafka.client_properties("carl"), **login}
            return run(TIDEMILL, "topic", "list", *(f"-X{key}={value}" for key, value in properties.items() if value))

        def mechanisms():
            return [entry["mechanism"] for entry in self.kafka.listing("user list") if entry["user"] == "carl"]

        generated = self.kafka.admin("user set carl").strip()
        self.assertGreaterEqual(len(generated), 20)
        self.assertEqual(mechanisms(), ["SCRAM-SHA-256", "SCRAM-SHA-512"])
        succeeded(log_in(generated))
        self.assertEqual(self.kafka.admin("user set carl --password-stdin", stdin="chosen\n"), "")
        succeeded(log_in("chosen"))
        self.assert_fails(log_in(generated), "invalid credentials")
        self.kafka.admin("user delete carl")
        self.assertEqual(mechanisms(), [])
        self.assert_fails(log_in("chosen"), "invalid credentials")
        self.assertNotIn(generated, self.kafka.broker.log())

    def test_user_errors(self):
        self.assert_errors(
            [
                ("user set bob --password-stdin", "empty"),
                ("user set bob --iterations 1", "4096"),
                ("user set bob --mechanism PLAIN", "SCRAM-SHA-256"),
                ("user delete bob", "no SCRAM credential"),
            ]
        )

    def test_quotas_are_set_listed_and_deleted(self):
        def quotas():
            return [(quota["entity"], quota["key"], quota["limit"]) for quota in self.kafka.listing("quota list")]

        entity = "--user dora --client-id reports"
        reports = {"user": "dora", "client-id": "reports"}
        self.kafka.admin(f"quota set {entity} request_percentage=50 producer_byte_rate=1024")
        self.kafka.admin("quota set --default-user consumer_byte_rate=20971520")
        remaining = [(reports, "request_percentage", 50), ({"user": None}, "consumer_byte_rate", 20971520)]
        self.assertCountEqual(quotas(), [*remaining, (reports, "producer_byte_rate", 1024)])
        self.kafka.admin(f"quota delete {entity} producer_byte_rate")
        self.assertCountEqual(quotas(), remaining)
        self.kafka.admin(f"quota delete {entity}")
        self.kafka.admin("quota delete --default-user")
        self.assertEqual(quotas(), [])

    def test_quota_errors(self):
        self.assert_errors(
            [
                ("quota set producer_byte_rate=1", "--user"),
                ("quota set --user bob producer_byte_rate=fast", "expected a number"),
                ("quota set --user bob producer_byte_rate=-1", "positive"),
                ("quota set --user bob controller_mutation_rate=1", "not supported"),
                ("quota delete --user bob", "no such quota"),
            ]
        )

    def test_the_commands_need_permissions_on_the_cluster(self):
        self.kafka.add_users("eve")
        listings = ["acl list", "user list", "quota list"]
        changes = [
            "acl add --allow-principal eve --operation All --cluster",
            "acl remove --allow-principal server --operation Describe --cluster",
            "user set admin",
            "user delete server",
            "quota set --user admin producer_byte_rate=1",
        ]
        self.assert_errors([(command, "CLUSTER_AUTHORIZATION_FAILED") for command in listings], "eve")
        self.kafka.allow("eve", "Describe,DescribeConfigs --cluster")
        before = [succeeded(self.kafka.command(command, "eve")) for command in listings]
        self.assert_errors([(command, "CLUSTER_AUTHORIZATION_FAILED") for command in changes], "eve")
        self.assertEqual([self.kafka.admin(command) for command in listings], before)
