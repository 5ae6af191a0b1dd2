# frozen_string_literal: true

# Checks that each public call takes only what it knows [L-41].

require "minitest/autorun"
require "rasputin"

module Rasputin
  # It finds the calls and their parameters by reflection. The client is closed, so a call that gets
  # past its checks raises ClosedError.
  class StrictnessTest < Minitest::Test
    NUMBERS = %i[amount ttl id lease before claim next_offset].to_h { [_1, 1] }.freeze
    SOUND = { cells: [], entries: [], keys: [], values: 1, **NUMBERS }.freeze
    NEEDED = { compare_and_set: { expected_absent: true }, compare: { absent: true },
               require_key: { absent: true }, delete_interval: { start: "a" },
               wait_for_change: { start: "a" } }.freeze
    WITH_BLOCK = %i[batch commit transaction download].freeze
    WITHOUT_ARGUMENTS = %i[use inspect enlist finish_at_exit].freeze

    def test_an_unknown_keyword_and_a_further_argument_are_refused
      each_call do |call, list, options|
        assert_refused(call, list, { **options, unknown: 1 })
        assert_refused(call, [*list, *[{}] * 2], options)
      end
    end

    def test_a_value_of_the_wrong_class_is_refused
      each_call do |call, list, options|
        list.each_index { |at| assert_refused(call, list.dup.fill(::Object.new, at, 1), options) }
        names(call, :key, :keyreq).each do |name|
          assert_refused(call, list, { **options, name => ::Object.new })
        end
      end
    end

    def test_false_is_no_version_name_or_condition
      client = closed_client
      %i[at max_staleness at_least_version collection].each do |name|
        [client, client.pipeline].each { assert_refused(_1.method(:get), ["k"], { name => false }) }
      end
      assert_refused(client.pipeline.method(:compare_and_set), %w[k v], { expected_value: false })
    end

    private

    def closed_client = Client.new("127.0.0.1:1").tap(&:close)

    def names(call, *kinds) = call.parameters.select { kinds.include?(_1.first) }.map(&:last)

    def receivers
      client = closed_client
      [client, client.log("l"), client.objects("o"), client.time_series("t"), client.election("e"),
       client.pipeline, Batch.new, Commit.new, client.transaction(&:itself)]
    end

    def each_call
      receivers.each do |receiver|
        (receiver.methods - ::Object.new.methods - WITHOUT_ARGUMENTS).each do |name|
          call = receiver.method(name)
          yield call, names(call, :req).map { SOUND.fetch(_1, "a") },
                names(call, :keyreq).to_h { [_1, SOUND.fetch(_1, "a")] }.merge(NEEDED[name] || {})
        end
      end
    end

    def assert_refused(call, list, options)
      block = (proc {} if WITH_BLOCK.include?(call.name))
      what = "#{call.owner}##{call.name} with #{list} and #{options}"
      assert_raises(ArgumentError, TypeError, InvalidArgumentError, what) do
        call.call(*list, **options, &block)
      end
    end
  end
end
