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
      assert_equal "e", Internal::Arguments.key("e".encode("ISO-8859-1"))
      %w[UTF-8 BINARY US-ASCII].each do |encoding|
        assert_equal "\xff".b, Internal::Arguments.key("\xff".b.force_encoding(encoding))
      end
    end

    # The first two would both become U+2252.
    def test_other_encodings_are_refused
      { "\x87\x90" => "Windows-31J", "\x81\xe0" => "Windows-31J", "\xe9" => "ISO-8859-1",
        "e\u0301" => "UTF8-MAC", "e\0" => "UTF-16LE" }.each do |bytes, encoding|
        assert_raises(InvalidArgumentError) { @client.get(bytes.b.force_encoding(encoding)) }
      end
    end

    def test_empty_and_absent_arguments_do_not_widen_a_call
      assert_raises(InvalidArgumentError) { @client.scan(start: "a", stop: "") }
      assert_raises(InvalidArgumentError) { @client.time_series("t").query("m", to: Time.at(0)) }
      assert_raises(InvalidArgumentError) { @client.log("l").append("s", "v", time: Time.at(0)) }
      assert_raises(TypeError) { @client.time_series("t").delete_series("m", where: { a: nil }) }
      assert_raises(TypeError) { @client.log("l").trim("s", before: nil) }
      error = assert_raises(InvalidArgumentError) { Client.new("a", certs_dir: "") }
      assert_includes error.message, "empty"
    end

    def test_a_source_at_its_end_is_refused_unless_it_is_empty
      files = @client.objects("o")
      [StringIO.new.tap { _1 << "written" }, IO.pipe.tap { _1.last.close }.first,
       File.open(File::NULL)].each do |spent|
        assert_raises(FailedPreconditionError) { files.put("a", spent) }
        assert_raises(ClosedError) { files.put("a", spent, allow_empty: true) }
      end
      ["", StringIO.new].each { |empty| assert_raises(ClosedError) { files.put("a", empty) } }
      assert_raises(TypeError) { files.put("a", { "key" => "value" }) }
    end

    def test_a_block_that_would_be_ignored_is_refused
      assert_raises(ArgumentError) { @client.delete_interval(prefix: "a") { false } }
      assert_raises(ArgumentError) { @client.count { false } }
      assert_raises(ArgumentError) { @client.time_series("t").delete_series("m") { false } }
    end

    def test_results_need_no_defaults_in_the_hash_of_a_response
      { get: { found: true }, set: {}, cas: { found: true },
        delete: { found: true } }.each do |kind, sparse|
        full = Internal::Api.message("rasputin.kv.v1.#{kind.capitalize}Response").new(sparse).to_h
        assert_equal(*[full, sparse].map { Internal::KeyMessages.result(kind, _1, { key: "k" }) })
      end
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
      assert_raises(TypeError) { @client.objects("o").download("name", Pathname(File::NULL)) }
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
