"""The tag that names a program [L-47]."""

from tests.clients.driver import error_of
from tests.clients.scenarios.leaders import (OURS, name_leader, reach, requests_at, use_everything,
                                             write_in_a_pipeline)
from tests.clients.scenarios.security import with_token
from tests.clients.scene import same, scenario, until

TAG = "Shop-2.orders_".ljust(64, "x")
TOKEN = f"rsp_{'1' * 16}_{'2' * 64}"


def tags(calls):
    return {call.headers.get("rasputin-tag") for call in calls}


@scenario
def each_call_and_stream_carries_the_tag(s):
    *endpoints, leader = s.nodes
    name_leader(s, leader.address, dict.fromkeys(s.nodes, OURS))
    s.connect(endpoints, tag=TAG, routing=True)
    reach(s, leader)
    use_everything(s)
    # A pipeline of C or C++ finds its leaders by itself, so it must outlast its first window.
    count = 6000 if s.language in ("c", "cpp") else 20
    until(lambda: write_in_a_pipeline(s, count) or requests_at(s, leader, ["Kv/Pipeline"]),
          "a leader's stream")
    assert s.call("wait_for_change", key=s.key, after=1, wait_ms=30000).changed
    same([call for call in s.calls() if tags([call]) != {TAG}], [])


@scenario
def the_tag_travels_beside_a_token_and_belongs_to_one_client(s):
    files = {name: str(path) for name, path in with_token(s, TOKEN).items()}
    for options in (dict(tag="a"), {}):
        node = s.add_secure_node()
        s.connect([node], **files, **options)
        use_everything(s)
        calls = requests_at(s, node)
        same(tags(calls), {options.get("tag")})
        same({call.token for call in calls}, {"Bearer " + TOKEN})


@scenario
def a_bad_tag_is_refused_when_the_client_is_made(s):
    # In these languages an empty text is the way to name no tag.
    empty = [] if s.language in ("go", "c", "cpp") else [""]
    for tag in (TAG + "x", "two words", "a/b", "größe", "line\n", *empty):
        error = error_of(s.driver.ask("connect", endpoints=[s.nodes[0].address], tag=tag))
        assert error.code == "INVALID_ARGUMENT" and "64" in error.message, (tag, error)
    s.connect()
