"""TLS, certificates and tokens [L-10]. Most of these scenarios call a real node directly."""

import shutil
import time

from tests.clients import faults
from tests.clients.driver import error_of, result_of
from tests.clients.scene import same, scenario, until


def connect(s, host="127.0.0.1", routing=False, **files):
    """Returns the first answer that has an error, or else that of a write."""
    answer = s.driver.ask("connect", endpoints=[s.servers.secure.replace("127.0.0.1", host)],
                          timeout_ms=25000, routing=routing,
                          **{name: str(path) for name, path in files.items()})
    return answer if answer.error else s.driver.ask("set", key=b"web/" + s.key, value=b"v")


def new_token(s):
    return s.servers.as_root("token", "create", "web", "--wait").strip()


def with_token(s, text):
    (s.folder / "token").write_bytes(text.encode())
    (s.folder / "token").chmod(0o600)
    return dict(certs_dir=s.servers.certs / "public", token_file=s.folder / "token")


def check_names_tls(error):
    assert any(word in error.message.lower() for word in ("tls", "certificate", "handshake")), error


def revoke(s, token):
    s.servers.as_root("token", "revoke", token.split("_")[1], "--wait")


@scenario
def a_certificate_names_the_user(s):
    for host in ("127.0.0.1", "localhost"):
        result_of(connect(s, host, certs_dir=s.servers.certs / "web"))
    s.refused("PERMISSION_DENIED", "set", key=s.key, value=b"v")


@scenario
def a_token_serves_calls_and_streams(s):
    key = b"web/" + s.key
    result_of(connect(s, **with_token(s, "\ufeff" + new_token(s) + "\r\n")))
    same([entry.key for entry in s.drain("scan", prefix=key)], [key])
    allowed, denied = s.call("pipeline", operations=[dict(op="get", key=k) for k in (key, s.key)])
    same(result_of(allowed).value, b"v")
    s.check_refused("PERMISSION_DENIED", denied)
    s.call("subscribe", prefix=key)
    s.take(1)


@scenario
def concurrent_gets_have_their_own_results_and_permissions(s):
    """Some libraries let them share a call [L-42]."""
    result_of(connect(s, certs_dir=s.servers.certs / "web"))
    key, large = b"web/" + s.key, bytes(1 << 20)
    old = s.call("get", key=key).version
    s.call("set", key=key, value=large)
    gets = [dict(key=key), dict(key=s.key), dict(key=key + b"none"),
            dict(key=key, collection="other")]
    answers = s.call("parallel", commands=[dict(op="get", **get) for get in gets * 3])
    for first in range(0, len(answers), len(gets)):
        found, denied, absent, elsewhere = answers[first:first + len(gets)]
        assert result_of(found).value == large and result_of(found).version > old
        same(result_of(absent), None)
        s.check_refused("PERMISSION_DENIED", denied)
        s.check_refused("PERMISSION_DENIED", elsewhere)


@scenario
def a_renewed_token_is_used_without_a_restart(s):
    old = new_token(s)
    result_of(connect(s, **with_token(s, old)))
    with_token(s, new_token(s))
    revoke(s, old)
    s.call("set", key=b"web/" + s.key, value=b"v")


@scenario
def a_revoked_token_is_refused_and_not_shown(s):
    token = new_token(s)
    revoke(s, token)
    error = s.check_refused("UNAUTHENTICATED", connect(s, **with_token(s, token)))
    assert token[-20:] not in error.message + s.driver.complaints()


def check_one_token(s, name, fault, op, **fields):
    """Replaces the token during the first attempt. The new one could be another user's."""
    def replace_token(token=new_token(s)):
        with_token(s, token)
        time.sleep(1.1)
    files = {option: str(path) for option, path in with_token(s, new_token(s)).items()}
    s.connect([s.add_secure_node()], **files)
    s.on(name, faults.preceded(replace_token, fault))
    answer = s.driver.ask(op, **fields)
    assert len({call.token for call in s.calls(name)}) == 1, "it was repeated with the new token"
    return answer


@scenario
def a_lost_write_is_not_repeated_with_another_token(s):
    answer = check_one_token(s, "Kv/Set", faults.executed(faults.broken), "set", key=s.key,
                             value=b"v")
    assert "ok" in answer or s.check_unknown(answer)


@scenario
def a_lost_pipeline_is_not_repeated_with_another_token(s):
    (answer,) = check_one_token(s, "Kv/Pipeline", faults.executed(faults.broken), "pipeline",
                                operations=[dict(op="set", key=s.key, value=b"v")]).ok
    assert "ok" in answer or s.check_unknown(answer)


@scenario
def a_half_done_batch_is_not_repeated_with_another_token(s):
    fault = faults.answer(dict(results=[dict(set=dict(version=1)),
                                        dict(error=faults.operation_error("NOT_LEADER"))]))
    done, refused = check_one_token(s, "Kv/Batch", fault, "batch", operations=[
        dict(op="set", key=s.prefix + name, value=b"v") for name in (b"a", b"b")]).ok
    same(result_of(done).version, 1)
    assert "ok" in refused or not refused.error.outcome_unknown, refused


@scenario
def damaged_files_leave_a_client_working(s):
    folder = shutil.copytree(s.servers.certs / "web", s.folder / "web")
    result_of(connect(s, certs_dir=folder))
    (folder / "tls.key").write_text((folder / "tls.key").read_text()[:100])
    time.sleep(1.1)
    s.call("get", key=b"web/" + s.key)
    (folder / "ca.crt").unlink()
    time.sleep(1.1)
    s.call("get", key=b"web/" + s.key)


@scenario
def a_new_authority_takes_effect(s):
    files = with_token(s, new_token(s))
    files["certs_dir"] = shutil.copytree(files["certs_dir"], s.folder / "public")
    result_of(connect(s, **files))
    shutil.copy(s.servers.foreign_certs / "public/ca.crt", files["certs_dir"])
    check_names_tls(until(lambda: s.driver.ask("get", key=b"web/k").error, "distrust"))


@scenario
def a_foreign_node_is_not_trusted(s):
    began = time.monotonic()
    error = error_of(connect(s, certs_dir=s.servers.foreign_certs / "root"))
    assert time.monotonic() - began < 20 and not error.outcome_unknown, error
    check_names_tls(error)


@scenario
def plaintext_to_a_secure_node_says_why(s):
    # With routing, a lookup runs beside the call, and both must meet the refusal.
    for routing in (False, True):
        answer = connect(s, routing=routing)
        # A node waits a second for the calls. A later one is cut off, and its outcome is unknown.
        if error_of(answer).outcome_unknown:
            assert "TLS" in answer.error.message, answer.error
            answer = connect(s, routing=routing)
        assert "TLS" in s.check_refused("UNAUTHENTICATED", answer).message


@scenario
def a_token_is_never_sent_in_plaintext(s):
    files = with_token(s, new_token(s))
    answer = s.driver.ask("connect", endpoints=[s.nodes[0].address],
                          token_file=str(files["token_file"]))
    error_of(answer if answer.error else s.driver.ask("get", key=s.key))
    same(s.calls("Kv/Get"), [])
    s.connect()


@scenario
def missing_files_are_named(s):
    missing = s.folder / "missing"
    for files in (dict(certs_dir=missing),
                  dict(certs_dir=s.servers.certs / "public", token_file=missing)):
        error = error_of(connect(s, **files))
        assert str(missing) in error.message and not error.outcome_unknown, error
    s.connect()
