# frozen_string_literal: true

# Holds the decisions that need no network to the vectors of the specification.

require "json"
require "minitest/autorun"
require "minitest/mock"
require "rasputin"

module Rasputin
  # There is one test for each file.
  class VectorsTest < Minitest::Test
    def test_errors
      cases("errors").each do |one|
        detail = one[:reason] && Internal::Api::ERROR_DETAIL.new(reason: one[:reason])
        failure = Internal::Failure.of(one[:code], "", detail)
        assert_equal one.values_at(:repeat, :unknown, :move_on),
                     [failure.repeat.name, failure.unknown?, failure.move_on?], one[:name]
      end
    end

    def test_waits
      cases("waits").each do |one|
        times = one.values_at(:retry_after_ms, :left_ms).map { |ms| ms / 1000.0 }
        waits = [0.0, 1.0].filter_map { Internal::Attempts.wait(one[:waits], *times, chance: _1) }
        assert_equal one[:wait_ms].to_a, waits.map { |wait| (wait * 1000).round(6) }.sort, one
      end
    end

    def test_request_ids
      cases("request_ids").each do |one|
        ids = Internal::RequestIds.new
        one[:steps].each_with_object([]) do |step, taken|
          next taken << ids.release(taken[step[:end]]).then { nil } if step[:end]

          taken << at_ms(step.fetch(:at_ms, 0)) { ids.take(step[:begin], {}) }
          drawn = taken.compact.map { |id| id[:client_id] }.uniq.index(taken.last[:client_id])
          assert_equal step.values_at(:sequence, :acked_below, :ids_before),
                       [*taken.last.values_at(:sequence, :acked_below), drawn], one[:name]
        end
      end
    end

    def test_a_stuck_write_costs_one_further_id_until_it_ends
      ids = Internal::RequestIds.new
      stuck = ids.take(1, {})
      assert_equal 2, Array.new(5000) { ids.with(1) { |id| id[:client_id] } }.uniq.size
      ids.release(stuck)
      assert_equal [stuck[:client_id], 1025], ids.take(1, {}).values_at(:client_id, :sequence)
    end

    def test_a_pipeline_draws_a_new_id_after_a_pause
      numbers = Internal::PipelineNumbers.new
      write = Struct.new(:fields) { def done? = true }
      ids = [0, 5000, 10_001, 5000].map do |now_ms|
        at_ms(now_ms) { numbers.advance }
        write.new({}).tap { |one| numbers.number(one) }.fields.dig(:request_id, :client_id)
      end
      assert_equal [0, 0, 2, 3], ids.map(&ids.method(:index))
    end

    # A closed client fails only after it has checked the request.
    def test_limits
      client = Client.new("127.0.0.1:1").tap(&:close)
      cases("limits").each do |one|
        pair = one.values_at(:key_bytes, :value_bytes).map { |size| "x" * size }
        error = assert_raises(one[:names] ? InvalidArgumentError : ClosedError) do
          next client.set(*pair) if one[:operations].zero?

          client.batch { |batch| one[:operations].times { batch.set(*pair) } }
        end
        one[:names]&.each { |number| assert_includes error.message, number.to_s }
      end
    end

    def test_keys
      cases("keys").each do |one|
        bytes = [one[:bytes]].pack("H*")
        assert_equal one.values_at(:prefix_end, :crc32c, :partition),
                     [Internal::Interval.end_of_prefix(bytes).unpack1("H*"),
                      Internal::Crc32c.of(bytes), Internal::Partitioner.of(bytes, 7)]
      end
    end

    def test_endpoints
      cases("endpoints").each do |one|
        next assert_equal [one[:address]], Client.new(one[:typed]).endpoints if one[:address]

        assert_raises(InvalidArgumentError, one[:typed]) { Client.new([one[:typed]]) }
      end
    end

    def test_an_ipv6_address_is_spelled_as_in_a_certificate
      assert_equal "[fd00::56a]:1", Internal::Endpoints::Address.new("[FD00:0::056A]:1").target
    end

    private

    def at_ms(now_ms, &block) = Internal::Clock.stub(:wall_ms, now_ms, &block)

    def cases(name)
      path = File.expand_path("../../spec/vectors/#{name}.json", __dir__)
      JSON.parse(File.read(path), symbolize_names: true).tap { |all| refute_empty all }
    end
  end
end
