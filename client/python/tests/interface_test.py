"""Tests arguments, results, errors and the package, without a node."""

import datetime
import math
import pathlib
import pickle
import subprocess
import tomllib

import pytest

import rasputin
from rasputin import _arguments, _protocol
from rasputin._failure import Failure

ROOT = pathlib.Path(__file__).resolve().parents[3]


@pytest.mark.parametrize(
    ("duration", "expected"),
    [(None, 0), (0, 1), (1e-9, 1), (0.07, 70), (0.0011, 2), (datetime.timedelta(days=1), 86400000)],
)
def test_only_none_means_never(duration, expected):
    assert _arguments.milliseconds("expires_after", duration) == expected


@pytest.mark.parametrize("duration", [-1, math.nan, datetime.timedelta(microseconds=-1)])
def test_a_negative_duration_is_refused(duration):
    with pytest.raises(ValueError, match="expires_after"):
        _arguments.milliseconds("expires_after", duration)


def test_a_time_keeps_its_millisecond():
    for ms in range(1_800_000_000_000, 1_800_000_001_000):
        assert _arguments.time_ms("time", ms / 1000) == ms
        assert _arguments.time_ms("time", _arguments.datetime_of(ms)) == ms


def test_a_prefix_and_bounds_intersect():
    assert _arguments.interval("a/", "a/5", None) == (b"a/5", b"a0")
    assert _arguments.interval(b"\xff", None, None) == (b"\xff", b"")
    assert _arguments.interval("a/", None, "a/5") == (b"a/", b"a/5")


def test_a_number_is_no_value():
    with pytest.raises(TypeError, match="str or bytes"):
        rasputin.Client("127.0.0.1").set("key", 5)


def test_a_failed_condition_is_false():
    assert not rasputin.CompareAndSetResult(False, True, 1, b"", False)
    assert rasputin.CommitResult(True, 1, (), None)


def test_an_omitted_value_cannot_be_mistaken():
    with pytest.raises(rasputin.ValueOmittedError):
        _ = rasputin.Entry(b"key", None, 1).value


def test_an_error_can_travel_between_processes():
    detail = _protocol.ErrorDetail(reason=rasputin.Reason.HISTORY_GONE.value, oldest_version=9)
    copy = pickle.loads(pickle.dumps(Failure(11, "gone", detail).error()))
    assert (type(copy), str(copy), copy.oldest_version) == (rasputin.HistoryGoneError, "gone", 9)


def test_the_key_of_a_conflict_travels_too_but_is_not_printed():
    named = {"collection": "shop", "key": b"secret"}
    detail = _protocol.ErrorDetail(reason=rasputin.Reason.CONFLICT.value, conflict=named)
    copy = pickle.loads(pickle.dumps(Failure(10, "held", detail).error()))
    assert copy.conflict == rasputin.ConflictKey("shop", b"secret")
    assert "secret" not in f"{copy} {copy!r}"


def test_a_tag_is_text():
    with pytest.raises(TypeError, match="tag"):
        rasputin.Client("127.0.0.1", tag=b"orders")


def test_the_library_knows_all_reasons():
    values = _protocol.ErrorDetail.DESCRIPTOR.fields_by_name["reason"].enum_type.values
    known = {f"ERROR_REASON_{reason.name}": reason.value for reason in rasputin.Reason}
    assert known == {value.name: value.number for value in values if value.number}


def test_the_versions_agree():
    project = tomllib.loads((ROOT / "client/python/pyproject.toml").read_text())["project"]
    assert rasputin.__version__ == project["version"] == (ROOT / "VERSION").read_text().strip()


def test_no_module_hides_a_package_of_stubs():
    own = {path.stem for path in pathlib.Path(rasputin.__file__).parent.iterdir()}
    assert not own & {path.name for path in (ROOT / "api/rasputin").iterdir()}


def test_own_stubs_work_beside_the_library(run_program, tmp_path):
    pytest.importorskip("google.protobuf.internal.builder", reason="protoc's code needs 3.20")
    protos = ["kv/v1/kv", "type/v1/request", "type/v1/range", "v1/error"]
    command = ["protoc", f"--python_out={tmp_path}", *(f"rasputin/{one}.proto" for one in protos)]
    subprocess.run(command, cwd=ROOT / "api", check=True)
    run_program("""
        from rasputin.kv.v1 import kv_pb2
        import rasputin
        assert kv_pb2.GetRequest(key=b"k").SerializeToString()
        assert rasputin.Client(ENDPOINT).get("k")
    """)
