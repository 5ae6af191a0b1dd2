"""Tests which error a call reports when its time runs out."""

import time

import pytest

from rasputin import _failure
from rasputin._attempts import Attempts
from rasputin._endpoints import Rotation
from rasputin.errors import Code, Reason


@pytest.mark.parametrize(("ended_at", "says"), [(101.0, "no majority"), (105.0, "not answered")])
def test_a_short_last_attempt_does_not_hide_why_the_node_refuses(monkeypatch, ended_at, says):
    monkeypatch.setattr(time, "monotonic", lambda: 100.0)
    call = Attempts(Rotation(["127.0.0.1:8880"]), ended_at - 100, False)
    refusal = _failure.Failure(Code.UNAVAILABLE, "no majority")
    refusal.reason = Reason.NOT_LEADER
    call.note(refusal)
    monkeypatch.setattr(time, "monotonic", lambda: ended_at)
    call.note(_failure.silence(ended_at - 100))
    assert says in str(call.error())
