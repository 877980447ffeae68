"""examples/order-service equals a model of the accepted requests, through kills and a changed topology.

ROUNDS is the number of kills, and SEED selects the requests.
"""

import os
import random
import unittest
from functools import partial

from system.streams.instances import Instance, differences, read_table, tidemill
from system.support.checks import eventually, require_equal, require_none
from system.support.files import TIDEMILL
from system.support.ports import free_port
from system.support.rest import RestClient
from system.support.servers import DevServer

ROUNDS = int(os.environ.get("ROUNDS", "3"))
ORDERS = 150
CUSTOMERS = [f"customer-{number:02}" for number in range(20)]
REQUESTS_PER_STEP = 60


class OrderService(unittest.TestCase):
    program = TIDEMILL.parent / "order-service"

    def setUp(self):
        self.random = random.Random(os.environ.get("SEED", "0"))
        self.dev = self.enterContext(DevServer()).start()
        tidemill(self.dev, "topic", "create", "orders", "credit-limits", "remaining-credit", "--partitions", 4)
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(2)]
        self.instances = [self.enterContext(Instance(self.program, self.dev, address)).start() for address in addresses]
        self.clients = [RestClient(address) for address in addresses]
        self.orders = {}

    def change_orders(self, clients):
        for _ in range(REQUESTS_PER_STEP):
            client = self.random.choice(clients)
            number = self.random.randrange(ORDERS)
            if self.random.random() < 0.2:
                client.call("DELETE", f"/orders/{number}")
                self.orders.pop(number, None)
            else:
                self.orders[number] = {"customer": self.random.choice(CUSTOMERS), "cents": self.random.randrange(10_000)}
                client.call("PUT", f"/orders/{number}", self.orders[number])

    def expected_totals(self):
        totals = {}
        for order in self.orders.values():
            total = totals.setdefault(order["customer"], {"orders": 0, "cents": 0})
            total["orders"] += 1
            total["cents"] += order["cents"]
        return totals

    def check_queries(self, clients=None):
        clients = clients or self.clients
        expected = self.expected_totals()
        for client in clients:
            totals = client.call("GET", "/customers/a/z").json()
            # A customer whose orders were all cancelled keeps a total of zero.
            totals = {name: total for name, total in totals.items() if total != {"orders": 0, "cents": 0}}
            require_none(differences(totals, expected), "totals differ")
            for name in list(expected)[:5]:
                require_equal(client.call("GET", f"/customers/{name}").json(), expected[name])
        for number in range(ORDERS):
            response = clients[number % len(clients)].send("GET", f"/orders/{number}").expect(200, 404)
            require_equal(response.json() if response.status == 200 else None, self.orders.get(number))

    def test_queries_and_output_survive_kills_and_an_added_join(self):
        self.change_orders(self.clients)
        eventually(self.check_queries)
        for kill in range(ROUNDS):
            self.change_orders(self.clients)
            self.instances[kill % 2].kill()
            survivors = [self.clients[1 - kill % 2]]
            self.change_orders(survivors)
            # Each instance takes over once. Later restarts are within the session timeout.
            if kill < 2:
                eventually(partial(self.check_queries, survivors))
            self.instances[kill % 2].start()
        eventually(self.check_queries)

        limits = {name: self.random.randrange(100_000) for name in self.expected_totals()}
        records = "".join(f"{name}:{limit}\n" for name, limit in limits.items())
        tidemill(self.dev, "produce", "credit-limits", "--key-separator", ":", stdin=records)
        for instance in self.instances:
            instance.stop()
        for instance in self.instances:
            instance.command.append("--credit-limits")
            instance.start()
        self.change_orders(self.clients)
        eventually(self.check_queries)
        totals = self.expected_totals()
        remaining = {name: limit - totals.get(name, {"cents": 0})["cents"] for name, limit in limits.items()}
        eventually(lambda: require_none(differences(read_table(self.dev, "remaining-credit"), remaining), "credits differ"))
