"""Sets up what the examples of the released manual presuppose, and plays them in a fitting order.

A scene finds examples by their text.
"""

import re

from tests.released.manual_desk import Desk
from tests.released.manual_examples import Example

_SEEDS = "--seed-peers=node1:7770,node2:7770,node3:7770 --storage-dir=disk/data"
_SINGLE = "rasputind --single-node --storage-dir=disk/data"
_NEW_IS_READY = "await 'curl -fs new1:9090/readyz'"
_SERVES = "await 'rasputin kv set greeting hello'"


def _await_store(desk: Desk, store: int) -> None:
    desk.do(f"await 'rasputin store ls | grep \"^{store} \"'")


def _found(desk: Desk, stores: int = 3) -> None:
    """Replicas stay on the first three stores, where the examples expect them."""
    desk.do(f"""for n in 1 2 3; do ON=node$n rasputind {_SEEDS}; done
        export RASPUTIN_ENDPOINTS=node1:8880
        rasputin --timeout 1m cluster init; {_SERVES}; rasputin plan pause""")
    for store in range(4, stores + 1):
        desk.do(f"ON=node{store} rasputind {_SEEDS}")
        _await_store(desk, store)


def _page(example: Example) -> str:
    """The Python of this reference continues that of the guide to logs."""
    if (example.page, example.language) == ("docs/reference/collections.md", "python"):
        return "docs/guide/logs.md, continued"
    return example.page


def is_of_guide(example: Example) -> bool:
    return bool(re.fullmatch(r"README\.md|docs/guide/(?!grpcurl).*", _page(example)) and
                example.language in ("console", "python") and
                not re.search(r"stub\.|pytest", example.text))


def guides(desk: Desk) -> None:
    desk.do(f"{_SINGLE}; {_SERVES}")
    for example in sorted(desk.examples, key=lambda one: (_page(one), one.language)):
        if is_of_guide(example):
            desk.play_with_output(example)


def python_library(desk: Desk) -> None:
    desk.do(f"{_SINGLE}; {_SERVES}")
    for example in desk.examples:
        if example.page == "client/python/README.md" and "127.0.0.1:8880" in example.text:
            desk.play_with_output(example)


def one_node(desk: Desk) -> None:
    desk.do(rf"""{_SINGLE}; {_SERVES}
        for name in orders copy photos; do rasputin collection create $name; done
        rasputin kv set eu/1 paid --collection orders
        printf 'id;name\n7;Ada\n' >people.csv""")
    desk.play(r"^rasputin (kv export|collection update photos|cluster (upgrade|settings)|bench)")
    desk.play(r"^rasputin (--help|collection holds)")
    desk.do("kill $!; wait $!")
    desk.play(r"^rasputind verify")


def throwaway_node(desk: Desk) -> None:
    desk.do("unset -f rasputind; export TMPDIR=$HOME")
    desk.play(r"^coproc rasputind", shows="version")


def tutorial(desk: Desk) -> None:
    desk.do("unset -f rasputind")
    first_range = "$(rasputin range ls --collection book | awk 'NR == 2 {print $1}')"
    for example in desk.examples:
        if example.page == "docs/tutorial.md":
            verdict = "store-silent" if "CRITICAL" in example.text else "can lose 1 node"
            desk.play_transcript(
                example, ("transfer 3", f"transfer {first_range}"),
                ("rasputin doctor", f"await 'rasputin doctor | grep \"{verdict}\"'"),
                ("rasputin plan", "await 'rasputin plan | grep STATE'"),
                ("start_node 4", "start_node 4; await 'curl -fs 127.0.0.1:9094/readyz'"))


def keyspace(desk: Desk) -> None:
    desk.do(f"{_SINGLE} --etcd-keyspace=k8s; await 'etcdctl get greeting'")
    desk.play_with_output(*desk.find("etcdctl put"))
    desk.do("rasputin backup monday")
    desk.play(r"^rasputin (collection create events --type etcd|collection drop k8s|etcd export)")


def keyspace_security(desk: Desk) -> None:
    # An open node now refuses etcd's users and certificates; CHANGELOG.md says to add --tls=off.
    desk.do(f"{_SINGLE} --tls=off --etcd-keyspace=k8s; await 'etcdctl get greeting'")
    desk.play(r"^etcdctl user add", ("user add", "user add --new-user-password=secret"),
              ("auth enable", "auth enable\netcdctl --user=app:secret put /app/a 1"))
    folder = ("/etc/kubernetes/pki/etcd", "../certs/$ON")
    answers = ("await 'etcdctl --endpoints=https://$ON:2379 --cacert=certs/root/ca.crt "
               "--cert=certs/root/tls.crt --key=certs/root/tls.key get greeting'")
    desk.do("rasputin certs create --nodes=node1,node2,node3,new1; ON=new1")
    desk.play(r"--etcd-tls.*--single-node", folder)
    desk.do(answers)
    for node in ("node1", "node2", "node3"):
        desk.do(f"ON={node}")
        desk.play(r"--etcd-tls.*--seed-peers", folder)
    desk.do(f"rasputin --endpoints node1:8880 --timeout 1m cluster init; {answers}")


def backups(desk: Desk) -> None:
    empty = f"crash new1; rm -r new1; ON=new1 {_SINGLE}; {_NEW_IS_READY}\n"
    desk.do(f"""ON=new1 {_SINGLE}; {_SINGLE}; {_SERVES}; rasputin collection create orders
        rasputin kv set eu/1 paid --collection orders; {_NEW_IS_READY}""")
    desk.play(r"^rasputin backup monday")
    desk.play(r"^rasputin \S+ nightly/backup-TIME", ("TIME", "*"))
    desk.play(r"^rasputin backup week-12", ("--follow", """--follow &
        await 'rasputin verify-backup week-12'
        moment=$(date -u +%FT%T.%3NZ)
        rasputin kv set eu/2 late --collection orders
        await 'rasputin restore week-12 --at $moment --collection orders --into trial'
        kill $!; wait $! || rasputin verify-backup week-12"""), ("--window 7d", """--window 7d &
        await 'rasputin verify-backup continuous'; kill $!; wait $!"""))
    desk.play(r"rasputin backup tuesday|--overdue-after", ("NAME", "$(realpath nightly)"))
    desk.do("export RASPUTIN_ENDPOINTS=new1:8880")
    # The lines are alternatives, so each gets an empty cluster.
    desk.play(r"^rasputin restore week-12 +#", ("rasputin restore", empty + "rasputin restore"),
              ("2026-03-17T09:41:00Z", "$moment"), ("-10m", "$moment"))


def maintenance(desk: Desk) -> None:
    desk.do(f"for n in 2 3; do ON=node$n rasputind {_SEEDS}; done")
    desk.play(r"^rasputind --advertise-host=node1")
    desk.play(r"^until rasputin store ok-to-stop|^rasputin store drain 3")
    desk.do("rasputin collection create orders; rasputin plan pause")
    desk.do(f"ON=node4 rasputind {_SEEDS}")
    _await_store(desk, 4)
    neighbours = "$(rasputin range ls --collection orders | awk 'NR > 1 {print $1}')"
    # The halves must stay on the same stores, so the cluster moves replicas again only at the end.
    resume = "rasputin plan resume\n"
    desk.play(r"^rasputin plan pause", ("5 6", neighbours), (resume, ""), ("eu\n", "eu\n" + resume))


def retirement(desk: Desk) -> None:
    _found(desk, stores=4)
    desk.do("rasputin plan resume")
    desk.play("^rasputin store decommission")


def retirement_by_name(desk: Desk) -> None:
    _found(desk, stores=4)
    desk.do("rasputin collection create orders")
    desk.play("RANGE remove STORE", ("NAME", "orders"), ("STORE", "2"),
              ("RANGE", "$(rasputin range ls --collection orders | awk 'NR == 2 {print $1}')"))
    desk.do("rasputin plan resume")
    desk.play("decommission node3")


def zones(desk: Desk) -> None:
    for node, zone in enumerate("abcab", 1):
        desk.do(f"ON=node{node} rasputind {_SEEDS} --locality=region=eu,zone={zone}")
    desk.do("export RASPUTIN_ENDPOINTS=node1:8880; rasputin --timeout 1m cluster init")
    for store in (4, 5):  # A store is listed before it answers.
        _await_store(desk, store)
        desk.do(f"await 'curl -fs node{store}:9090/readyz'")
    desk.play("create orders --replicas 5")
    desk.do("rasputin collection drop orders --yes")
    desk.play("--prefer-leaders")
    desk.do("""rasputin kv set users/7 Ada --collection orders
        await 'rasputin kv get users/7 --collection orders --stale 5s'""")
    desk.play(r"^rasputin kv get users/7", shows="Ada")


def dead_node(desk: Desk) -> None:
    _found(desk)
    desk.do(f"crash node3; {_SERVES}")
    desk.play(r"^rasputin store withdraw")
    desk.play(r"^rasputind --advertise-host=node4.*$")
    _await_store(desk, 4)
    desk.do("await 'curl -fs node4:9090/readyz'")  # A store is listed before it answers.
    desk.play(r"^rasputin store replace")


def lost_majority(desk: Desk) -> None:
    _found(desk)
    desk.do("crash node1 node2 node3; ON=node1")
    folder = ("=disk ", "=disk/data ")
    desk.play(r"recover inspect .*=2,3 ", folder, shows="HAS LOST ITS MAJORITY")
    desk.play(r"recover lost-majority .*=2,3 ", folder, shows="Done")
    assert desk.do(f"rasputind {_SEEDS}; rasputin --timeout 1m kv get greeting") == "hello"


def lost_zone(desk: Desk) -> None:
    _found(desk, stores=6)
    # Range 2 is lost only once store 1 has deleted its replica for good.
    desk.do("""held() { curl -s node1:9090/metrics | sed -n 's/^rasputin_replicas //p'; }
        rasputin backup week-12; before=$(held); rasputin range replicas 2 replace 1 4
        await '[ $(held) -lt $before ]'
        kill $(<node1/pid); wait $(<node1/pid); crash node{2..6}""")
    for pattern in (r"recover inspect \S+ --report", r"--lost-stores=2,3,4"):
        for store in (1, 5, 6):
            desk.do(f"ON=node{store}")
            desk.play(pattern, ("--report=$HOME/store1", f"--report=$HOME/store{store}"))
    desk.do(f"for n in 1 5 6; do ON=node$n rasputind {_SEEDS}; done")
    # CHANGELOG.md says to leave the file out.
    desk.play("LOST.json", ("LOST.json", "LOST.json  # refused: takes no file"))
    desk.do("rasputin --timeout 1m restore week-12 --lost")
    assert desk.do("rasputin --timeout 1m kv get greeting") == "hello"


def _generate_stubs(desk: Desk) -> None:
    desk.play(r"^API=|grpc_(python|ruby|cpp)_plugin")


def security(desk: Desk) -> None:
    desk.play(r"^rasputin certs create .*\nfor node")
    for node in ("node1", "node2", "node3"):
        desk.do(f"ON={node}")
        desk.play(r"^rasputind --certs-dir")
    desk.play(r"^export RASPUTIN_ENDPOINTS=node1:8880 RASPUTIN_CERTS_DIR")
    desk.do(f"""unset RASPUTIN_TOKEN_FILE; RASPUTIN_CERTS_DIR=certs/root; {_SERVES}
        rasputin certs user web; rasputin backup monday""")
    desk.play(r"^rasputin role update")
    anew = "rasputin user delete web; rasputin role delete shop\nrasputin role create"
    token = "$(rasputin token ls web | awk 'NR == 2 {print $1}')"
    desk.play(r"^rasputin (role create shop|token create)", ("rasputin role create", anew),
              ("revoke ID", f"revoke {token}"), ("5f0c2a9e41d7b386", token))
    desk.play(r"^rasputin certs node")
    desk.play(r"^rasputin console", ("certs/root", """certs/root &>console.log &
        await 'grep http:// console.log'; kill $!"""))
    desk.do("""rasputin role update shop --allow read:default
        rasputin token create web --out web.token --wait""")
    _generate_stubs(desk)
    desk.play(r"^export RASPUTIN_CERTS_DIR=certs/public")
    desk.play_file(r"grpc\.secure_channel", "python3 secure.py", shows="hello")
    desk.do(f"""unset RASPUTIN_TOKEN_FILE; RASPUTIN_CERTS_DIR=certs/root; rasputin certs node new1
        ON=new1 {_SINGLE} --certs-dir=../certs/new1; RASPUTIN_ENDPOINTS=new1:8880
        {_NEW_IS_READY}""")
    desk.play(r"--with-rights")


_OBJECTS = """import io, sys, grpc
from rasputin.object.v1.object_pb2 import GetRequest, PutRequest
from rasputin.object.v1.object_pb2_grpc import ObjectServiceStub
stub = ObjectServiceStub(grpc.insecure_channel("127.0.0.1:8880"))
source, target = io.BytesIO(b"the report"), sys.stdout.buffer
%s"""
_ERRORS = """%s
import grpc
try:
    grpc.insecure_channel("127.0.0.1:8880").unary_unary("/rasputin.kv.v1.KvService/Get")(b"")
except grpc.RpcError as error:
    print(error_detail(error))
"""


def stubs(desk: Desk) -> None:
    desk.do(f"""{_SINGLE}; {_SERVES}; rasputin collection create files --type object
        cp --no-preserve=mode api/examples/*.py .""")
    _generate_stubs(desk)
    desk.play(r"^python3 \w+\.py")
    desk.play_file(r"^def messages", "python3 objects.py", _OBJECTS, shows="the report")
    desk.play_file(r"def error_detail", "python3 errors.py", _ERRORS, shows="INVALID_ARGUMENT")
    desk.play_file(r'^require "rasputin/kv', "ruby -I . hello.rb", shows="hello")
    desk.play(r"^ruby -I", shows="hello")


def flag_file(desk: Desk) -> None:
    desk.play_file(r"^seed-peers =", f"ON=node1 rasputind --config {desk.home}/flags")


def several_stores(desk: Desk) -> None:
    # The lines are alternatives, so each gets a node.
    desk.do(f"""with_line() {{
          sed -n "s|/mnt|$HOME|g; $1p" $3 >line$1; mkdir -p disk{{2,3}}/rasputin
          ON=node$1 {_SINGLE} --config $HOME/line$1 &&
            await "rasputin --endpoints node$1:8880 store ls | grep '^$2 '"
        }}""")
    desk.play_file(r"^stores =", "with_line 1 4 lines; with_line 2 3 lines")


ALL = (guides, python_library, one_node, throwaway_node, tutorial, keyspace, keyspace_security,
       backups, maintenance, retirement, retirement_by_name, zones, dead_node, lost_majority,
       lost_zone, security, stubs, flag_file, several_stores)
