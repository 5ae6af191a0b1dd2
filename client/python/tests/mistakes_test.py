"""Tests that usual mistakes and interruptions lose nothing silently."""

import inspect
import io
import os
import threading
from unittest import mock

import pytest

import rasputin
from rasputin.blocking import _runtime


@pytest.fixture
def client(endpoint):
    with rasputin.Client(endpoint) as client:
        yield client


def interrupt_after_start(monkeypatch, name):
    """Lets Ctrl-C arrive while the library starts this worker. Returns the started workers."""
    start, workers = _runtime.start, []

    def interrupted(function, given):
        workers.append(start(function, given))
        if given == name:
            raise KeyboardInterrupt
        return workers[-1]

    monkeypatch.setattr(_runtime, "start", interrupted)
    return workers


@pytest.mark.parametrize(
    "call",
    [
        lambda client: client.logs("events").trim("stream", None),
        lambda client: client.logs("events").set_position("stream", "group", None),
        lambda client: client.delete_interval(prefix="a", collection=None),
        lambda client: client.timeseries("metrics").delete_series("m", dry_run=None),
        lambda client: client.update_collection("events", allow_deletion="no"),
        lambda client: client.update_collection("events", retention=True),
        lambda client: client.compare_and_set("k", "v", expected_absent="no"),
        lambda client: client.set("k", "v", expires_after=True),
        lambda client: client.set("k", "v", lease=True),
        lambda client: client.scan(limit=""),
        lambda client: client.snapshot("prefix"),
        lambda client: client.cache(None),
        lambda client: client.pipeline().get("k", collection=None),
        lambda client: client.transaction(lambda run: run.delete("k", collection=None)),
        lambda client: client.logs("events").append("stream", {"name": "value"}),
        lambda client: rasputin.Delete("k", collection=None),
        lambda client: rasputin.Compare("k", exists="no"),
        lambda client: rasputin.LabelCondition("host", "a", negated=None),
    ],
)
def test_a_value_of_the_wrong_type_is_refused(client, call):
    with pytest.raises(TypeError, match="must be"):
        call(client)


@pytest.mark.parametrize("folder", [rasputin.aio, rasputin.blocking])
def test_each_public_call_checks_its_arguments(folder):
    for kind in (getattr(folder, name) for name in folder.__all__):
        for name, method in inspect.getmembers(kind, inspect.isfunction):
            takes = inspect.signature(method).parameters.keys() - {"self", "key", "value"}
            if takes and not name.startswith("_"):
                method = getattr(method, "check", method)
                assert method.__code__.co_filename.endswith("_signatures.py"), (kind, name)


@pytest.mark.parametrize("option", rasputin.blocking.Pipeline.get.__kwdefaults__)
def test_a_pipelined_get_checks_each_option(client, option):
    with client.pipeline() as pipeline, pytest.raises(TypeError, match=f"{option} must be"):
        pipeline.get("key", **{option: b""})


def test_an_empty_end_does_not_widen_an_interval(client):
    with pytest.raises(ValueError, match="end is empty"):
        client.scan(start="a", end="")


def test_an_empty_certs_dir_is_not_the_working_directory():
    with pytest.raises(ValueError, match="certs_dir is empty"):
        rasputin.Client("127.0.0.1", certs_dir="")


@pytest.mark.parametrize("headers", [{"id": "7"}, ("id", "42")])
def test_a_name_is_not_taken_for_a_header(client, headers):
    with pytest.raises(TypeError, match="pairs"):
        client.logs("events").append("stream", [rasputin.NewRecord("value", headers=headers)])


@pytest.mark.parametrize("data", ["12", b"12", bytearray(b"12"), memoryview(b"12")])
def test_bytes_are_not_taken_for_a_list(client, data):
    with pytest.raises(TypeError, match="must be a list"):
        client.logs("events").append("stream", data)
    with pytest.raises(TypeError, match="must be a list"):
        client.timeseries("metrics").record([rasputin.Measurement("latency", data)])


def test_a_consumed_source_stores_no_empty_object(client):
    file, chunks = io.BytesIO(), (chunk for chunk in [b"data"])
    file.writelines(chunks)
    used = iter([b"data"])
    list(used)
    for source in (file, chunks, used, []):
        with pytest.raises(rasputin.FailedPreconditionError, match="already at its end"):
            client.objects("files").put("name", source)
        assert client.objects("files").put("name", source, allow_empty=True)


def test_the_null_device_is_no_empty_file(client):
    with open(os.devnull, "rb") as source, pytest.raises(rasputin.FailedPreconditionError):
        client.objects("files").put("name", source)


def test_an_empty_source_stores_an_empty_object(client):
    for source in (b"", "", io.BytesIO()):
        assert client.objects("files").put("name", source)


@pytest.mark.parametrize("source", [{"name": "value"}, {b"a", b"b"}])
def test_a_dict_or_a_set_is_no_source(client, source):
    with pytest.raises(TypeError, match="no source"):
        client.objects("files").put("name", source)


def test_a_file_that_would_block_truncates_nothing(client):
    ends = os.pipe()
    for end in ends:
        os.set_blocking(end, False)
    with open(ends[0], "rb", buffering=0) as source, open(ends[1], "wb", buffering=0) as sink:
        with pytest.raises(BlockingIOError):
            client.objects("files").download("name", sink, length=1 << 20)
        with pytest.raises(BlockingIOError):
            client.objects("files").put("name", source)


def test_only_a_further_read_needs_a_check(client):
    def function(transaction, keys):
        for key in keys:
            transaction.get(key)
        raise LookupError

    # The fake node knows no commits.
    with pytest.raises(LookupError):
        client.transaction(lambda transaction: function(transaction, ["a", "a"]))
    with pytest.raises(rasputin.RasputinError) as caught:
        client.transaction(lambda transaction: function(transaction, ["a", "b"]))
    assert caught.value.code is rasputin.Code.UNIMPLEMENTED


@pytest.mark.parametrize(
    ("call", "advice"),
    [
        (lambda client: client.set("k", "v", idempotency_key=""), "is empty"),
        (lambda client: client.set("k", "v", keep_expiry=True, lease=1), "leave out lease"),
        (lambda client: client.transaction(print, collections=["a"]), "needs read_only"),
        (lambda client: client.transaction(print, read_only=True, idempotency_key="a"), "leave it"),
    ],
)
def test_an_option_without_effect_is_refused(client, call, advice):
    with pytest.raises(rasputin.InvalidArgumentError, match=advice):
        call(client)


def test_an_interrupted_scan_skips_no_page(client, monkeypatch):
    scan = client.scan(page_size=10)
    monkeypatch.setattr(rasputin.blocking.scan, "Entry", mock.Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(KeyboardInterrupt):
        next(scan)
    monkeypatch.undo()
    for _ in range(2):
        with pytest.raises(rasputin.ClosedError):
            next(scan)


def test_an_interrupted_grant_is_not_renewed(client, monkeypatch):
    workers = interrupt_after_start(monkeypatch, "rasputin-lease")
    with pytest.raises(KeyboardInterrupt):
        client.grant_lease(60)
    assert workers[-1].ended.wait(5)


def test_a_pipeline_that_is_interrupted_at_its_start_can_be_closed(endpoint, monkeypatch):
    interrupt_after_start(monkeypatch, "rasputin-pipeline-clock")
    pipeline = rasputin.Client(endpoint).pipeline()
    with pytest.raises(KeyboardInterrupt):
        pipeline.set("key", "")
    closing = threading.Thread(target=pipeline.close, daemon=True)
    closing.start()
    closing.join(5)
    assert not closing.is_alive()


def test_a_transaction_refuses_a_function_that_has_not_done_its_work(client):
    async def coroutine(transaction):
        transaction.set("a", "1")

    async def wrapper(*arguments):
        await coroutine(*arguments)

    def generator(transaction):
        yield transaction.set("a", "1")

    async def both(transaction):
        yield transaction.set("a", "1")

    for function in (coroutine, wrapper, generator, both, lambda given: coroutine(given)):
        with pytest.raises(TypeError, match="nothing was written"):
            client.transaction(function)
    assert list(client.transaction(lambda _: (2 * n for n in (1, 2)))) == [2, 4]
