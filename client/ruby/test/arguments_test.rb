# frozen_string_literal: true

# Checks how arguments are converted and refused, and how results behave.

require "minitest/autorun"
require "pathname"
require "rasputin"

module Rasputin
  # None of these tests reaches the network.
  class ArgumentsTest < Minitest::Test
    def setup = @client = Client.new("127.0.0.1:1").tap(&:close)

    def test_text_is_utf8_and_bytes_stay_bytes
      %w[UTF-8 ISO-8859-1 UTF-16LE].each do |encoding|
        assert_equal "\xc3\xa9".b, Internal::Arguments.key("é".encode(encoding))
      end
      %w[UTF-8 BINARY US-ASCII].each do |encoding|
        assert_equal "\xff".b, Internal::Arguments.key("\xff".b.force_encoding(encoding))
      end
      error = assert_raises(InvalidArgumentError) { @client.get("\x81".b.force_encoding("CP1252")) }
      assert_nil error.cause
    end

    def test_durations_are_rounded_up
      { 0.1 => 100, 1.1 => 1100, 1e-9 => 1, 2 => 2000, 1 / 3r => 334 }.each do |seconds, expected|
        assert_equal expected, Internal::Arguments.expiry(seconds)
      end
    end

    def test_values_that_would_mean_something_else_are_refused
      [{ expires_in: 0 }, { expires_in: -1 }, { expires_in: Float::NAN }, { expires_in: 1e30 },
       { lease: 0 }, { lease: 1 << 64 }, { timeout: 0 }, { collection: "\xff" }].each do |options|
        assert_raises(InvalidArgumentError, options) { @client.set("k", "v", **options) }
      end
      [{}, { expected_version: 0 }, { expected_value: "", expected_absent: true }].each do |options|
        assert_raises(InvalidArgumentError) { @client.compare_and_set("k", "v", **options) }
      end
      assert_raises(InvalidArgumentError) { @client.wait_for_change }
      assert_raises(InvalidArgumentError) { @client.scan(snapshot: true, at: 1) }
    end

    def test_wrong_classes_are_refused
      assert_raises(TypeError) { @client.set("k", 1) }
      assert_raises(TypeError) { @client.get(nil) }
      assert_raises(TypeError) { @client.objects("o").put("name", Pathname(__FILE__)) }
    end

    def test_a_prefix_and_bounds_narrow_each_other
      assert_equal %w[ab b], Internal::Interval.of(prefix: "a", start: "ab", stop: "c")
      assert_equal %w[a ab], Internal::Interval.of(prefix: "a", start: "A", stop: "ab")
    end

    def test_a_limit_of_zero_reads_nothing
      assert_empty @client.scan(limit: 0).to_a + @client.log("l").read("s", limit: 0).to_a
    end

    def test_results_are_frozen_values
      result, same = Array.new(2) { SetResult.new(version: 1, early: false) }
      assert_equal [result], [result, same].uniq
      assert_predicate result, :frozen?
      assert((result in { version: 1, early: false }))
      assert_equal "#<Rasputin::SetResult version=1, early=false>", result.inspect
    end
  end
end
