"""Tests the table of leaders [L-17]."""

import pytest

import rasputin
from rasputin._routes import Routes


def test_a_route_replaces_what_it_overlaps():
    routes = Routes()
    assert routes.learn("other", b"", b"", "other", 0)
    for start, end, leader in [(b"b", b"g", "1"), (b"g", b"p", "2"), (b"p", b"", "3")]:
        assert routes.learn("c", start, end, leader, 0)
    assert routes.learn("c", b"e", b"r", "4", 0)
    found = [routes.find("c", key.encode()).address for key in "abehqrz"]
    assert found == ["", "1", "4", "4", "4", "3", "3"]
    assert routes.find("unknown", b"e") == ("", 0)


def test_the_same_route_is_no_news_but_is_trusted_anew():
    routes = Routes()
    for end in b"", b"m":
        assert routes.learn("c", b"", end, "1", 0)
        assert not routes.learn("c", b"", end, "1", 10)
        assert routes.find("c", b"a").due == 10.5
        assert routes.learn("c", b"", end, "2", 20)


def test_routing_is_no_text():
    with pytest.raises(TypeError, match="routing"):
        rasputin.Client("127.0.0.1", routing="false")
