"""What `kubectl kustomize` makes of a folder of deploy/, as objects and as canonical text.

Old and new kubectl order objects and fields differently; the canonical text does not depend on
that. Knows no rule about what the objects should say. Needs PyYAML, and either the program in
$RASPUTIN_KUSTOMIZE (third_party/kustomize.sh prints it) or kubectl 1.21 or later on the PATH.
"""

import os
import shutil
import subprocess
import tempfile

import yaml

_ADVICE = "set RASPUTIN_KUSTOMIZE to the path that third_party/kustomize.sh prints"


def render(folder):
    """The objects of a kustomization, as kubectl renders it, ordered by kind and name.

    Raises RuntimeError with what is missing or what kubectl said.
    """
    program = os.environ.get("RASPUTIN_KUSTOMIZE") or shutil.which("kubectl")
    if program is None:
        raise RuntimeError(_ADVICE)
    verb = "kustomize" if os.path.basename(program) == "kubectl" else "build"
    with tempfile.TemporaryDirectory() as scratch:
        # Under bazel the files are links, which kustomize does not follow out of its folder.
        copy = os.path.join(scratch, "copy")
        shutil.copytree(folder, copy, symlinks=False)
        run = subprocess.run([program, verb, copy], check=False, text=True,
                             env={"PATH": os.environ["PATH"], "HOME": scratch},
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    if run.returncode != 0:
        raise RuntimeError("%s %s %s failed: %s\nIf it is too old, %s" % (
            program, verb, folder, run.stderr.strip(), _ADVICE))
    return sorted(yaml.safe_load_all(run.stdout), key=name_of)


def render_overlay(resource="base", *beside, components=(), **more):
    """Renders deploy/base or an overlay of it with components, in the namespace shop."""
    with tempfile.TemporaryDirectory() as overlay:
        for name in {"base", "backups_without_secret", resource, *beside, *components,
                     *more.get("transformers", ())}:
            shutil.copytree(os.path.join("deploy", name), os.path.join(overlay, name))
        with open(os.path.join(overlay, "kustomization.yaml"), "w", encoding="utf-8") as output:
            yaml.dump({"resources": [resource, *beside], "components": list(components),
                       "namespace": "shop", **more}, output)
        return render(overlay)


def render_secure(*resources, **more):
    """Renders an overlay with deploy/secure."""
    return render_overlay(*resources, components=["secure"], **more)


def environment_of(template, container, pod_name, secrets=None):
    """The variables of a container, in a pod of the namespace shop and the zone east."""
    fields = {"metadata.name": pod_name, "metadata.namespace": "shop", "spec.nodeName": "m1",
              "metadata.labels['topology.kubernetes.io/zone']": "east"}
    for key, value in template["metadata"].get("annotations", {}).items():
        fields["metadata.annotations['%s']" % key] = value
    values = {}
    for source in container.get("envFrom", []):
        values.update(secrets[source["secretRef"]["name"]])
    for one in container.get("env", []):
        source = one.get("valueFrom", {})
        if secret := source.get("secretKeyRef"):
            values[one["name"]] = secrets[secret["name"]][secret["key"]]
        else:
            values[one["name"]] = one.get("value") or fields[source["fieldRef"]["fieldPath"]]
    return values


def name_of(thing):
    """An object as KIND/NAME."""
    return "%s/%s" % (thing["kind"], thing["metadata"]["name"])


def canonical_text(objects):
    """The objects as YAML with sorted keys and unbroken lines."""
    return yaml.safe_dump_all(objects, sort_keys=True, width=1 << 20, default_flow_style=False)
