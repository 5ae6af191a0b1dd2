#!/usr/bin/python3
"""Applies the overlays of the last release's manual unchanged, and types its commands.

It runs like scenarios_test.py. Lines that need a kubelet or a registry are left out, and
tests/released/manuals_test.py lists their blocks as exceptions.
"""

import os
import re
import sys

import yaml

sys.dont_write_bytecode = True
sys.path.insert(0, os.getcwd())

from tests.packaging.install import harness
from tests.packaging.kubernetes import pods
from tests.packaging.kubernetes.scenario import Scenario
from tests.released import manual_examples


class Overlays(Scenario):
    def begin(self, commit):
        self.unplayed = [one.text for one in manual_examples.load(commit)
                         if re.search(manual_examples.FOR_KUBERNETES, one.text)]
        self.start_kubernetes()

    def take(self, pattern):
        (text,) = {one for one in self.unplayed if re.search(pattern, one)}
        self.unplayed = [one for one in self.unplayed if one != text]
        return text.replace("REGISTRY", "registry.example").replace("NAMESPACE", "shop")

    def type(self, pattern):
        for line in self.take(pattern).splitlines():
            if not re.search(manual_examples.BEYOND_CONTROL_PLANE, line):
                self.shell(line)

    def add_to_overlay(self, pattern):
        self.write_overlay(**yaml.safe_load(self.take(pattern)))

    def try_overlay(self, pattern):
        """Returns the objects that the API server would keep, and starts no pod."""
        self.add_to_overlay(pattern)
        return self.kubectl("apply", "-k", "deploy/shop", "--dry-run=server", "--output=yaml")

    def back_up(self):
        self.type("create job")
        self.kubectl("wait", "--for=condition=complete", "job/backup-now", "--timeout=240s")

    def move_to_tls(self):
        self.add_to_overlay("^components:")
        self.type("create secret .*=certs/")
        self.kubectl("delete", "pod", "--selector=app.kubernetes.io/component=server", "--force",
                     "--wait=false")
        self.settle()
        self.act_as_root()
        self.assertEqual(sorted(self.stores()), [0, 1, 2])

    def expect_all_played(self):
        for text in self.unplayed:
            self.assertRegex(text, manual_examples.BEYOND_CONTROL_PLANE)

    def test_they_take_a_new_image_at_any_time(self):
        self.begin("4447a99")
        self.add_to_overlay("^resources:")
        self.overlay["resources"].remove("../namespace")  # CHANGELOG.md says so.
        for tag in (pods.BAD_TAG, pods.BAD_TAG, "new"):
            self.apply_image(tag)
        self.kubectl("delete", "pod", "--all", "--force", "--wait=false")
        self.settle()
        self.assertNotIn("created", self.apply())
        self.type("buildah push rasputin:")
        self.back_up()
        self.type("patch pvc")
        self.move_to_tls()
        self.assertEqual(self.pods[0].container["image"], "registry.example/rasputin:new")
        self.type("patch configmap")
        self.assertNotIn("data", self.machine.get("configmaps/rasputin-founder"))
        self.assertIn("--stores=4", self.try_overlay("--stores=4"))
        self.write_overlay(patches=[])
        self.type("--cascade=foreground")
        self.assertIn("rasputin-backup", self.kubectl("get", "pvc"))
        self.take("delete -k deploy/laptop")  # ../kubelet/manual_test.py types it.
        self.take("patch: delete")  # CHANGELOG.md says to remove this patch.
        self.expect_all_played()


if __name__ == "__main__":
    os.umask(0o022)
    harness.main()
