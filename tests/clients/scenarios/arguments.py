"""A call takes only what it knows [L-41]."""

from tests.clients.scene import same, scenario


# The compilers of these languages refuse such calls.
@scenario(without=("go", "java", "c", "cpp"))
def an_unknown_option_or_a_further_argument_sends_nothing(s):
    s.put(s.key, b"old")
    for stray in ("option", "argument"):
        s.refused("INVALID_ARGUMENT", "delete_interval", prefix=s.prefix, stray=stray)
        s.refused("INVALID_ARGUMENT", "set", key=s.key, value=b"new", stray=stray)
    same([call.name for call in s.calls() if call.name.startswith("Kv/")], [])
    same(s.stored(s.key), b"old")
