"""The example crates build outside the clone, from its last commit and without a lock file, and then pass their tests."""

import os
import re
import shutil
import tomllib

from system.streams import test_cdc_enrichment, test_order_service
from system.streams.instances import Instance
from system.support.commands import output_of, run, succeeded
from system.support.files import ROOT, TARGET, new_directory
from system.support.tools import streams_and_debezium_classpath

BUILD_SECONDS = 3600
OUTSIDE_TARGET = TARGET.resolve() / "outside"
JAVA_CLASS = """
import io.debezium.serde.DebeziumSerdes;
import java.util.Map;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

class Enrichment {
    record Order(int customer_id) {}
    record Customer(String name) {}
    record EnrichedOrder(Order order, Customer customer) {}
%s
}
"""


def build(name, variables):
    crate = shutil.copytree(ROOT / "examples" / name, new_directory("outside") / name)
    manifest = crate / "Cargo.toml"
    manifest.write_text(re.sub(r'path = "\.\./[^"]*"', f'git = "{ROOT.as_uri()}"', manifest.read_text()))
    shutil.copy(ROOT / "rust-toolchain.toml", crate)
    environment = {"CARGO_TARGET_DIR": OUTSIDE_TARGET, "CARGO_PROFILE_DEV_DEBUG": "false", **variables}
    succeeded(run("cargo", "build", "--quiet", directory=crate, environment=environment, timeout=BUILD_SECONDS))
    return OUTSIDE_TARGET / "debug" / name


def rocksdb_variables():
    """Returns the variables that docs/building.md gives for RocksDB."""
    prebuilt = ROOT / ".cargo/prebuilt-rocksdb.toml"
    if not prebuilt.exists():
        return {"CXX": ROOT / "scripts/unity-cxx"}
    library = tomllib.loads(prebuilt.read_text())["env"]["ROCKSDB_LIB_DIR"]
    return {"ROCKSDB_LIB_DIR": library, "RUSTFLAGS": f"-Clink-arg=-Wl,-rpath,{library}"}


class OrderService(test_order_service.OrderService):
    @classmethod
    def setUpClass(cls):
        cls.program = build("order-service", {**rocksdb_variables(), "CXX": "false", "LIBCLANG_PATH": os.devnull})

    def test_a_setting_names_the_feature_that_it_needs(self):
        sasl = {"security.protocol": "SASL_PLAINTEXT"}
        cases = {
            "tls": {"security.protocol": "SSL"},
            "scram": {**sasl, "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "alice", "sasl.password": "secret"},
            "oauth": {**sasl, "sasl.mechanism": "OAUTHBEARER"},
        }
        for feature, settings in cases.items():
            with self.subTest(feature), Instance(self.program, self.dev, "127.0.0.1:0") as instance:
                instance.configure(settings)
                result = run(*instance.command)
                assert result.returncode != 0
                assert f"needs the Cargo feature `{feature}`" in result.stderr


class CdcEnrichment(test_cdc_enrichment.CdcEnrichment):
    @classmethod
    def setUpClass(cls):
        cls.program = build("cdc-enrichment", rocksdb_variables())


def test_the_java_topology_compiles():
    source = new_directory("java") / "Enrichment.java"
    source.write_text(JAVA_CLASS % test_cdc_enrichment.topology_of("README.md", "static Topology topology"))
    output_of("javac", "-cp", streams_and_debezium_classpath(), source)
    assert source.with_suffix(".class").exists()
