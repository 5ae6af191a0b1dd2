# frozen_string_literal: true

# Checks that the quick ways of gets give what the ordinary ones give.

require_relative "node_case"

module Rasputin
  # It covers FoundValues and Crowd.
  class ShortcutsTest < NodeCase
    FOUND = { found: true, version: 2, value: "v" }.freeze

    def test_found_values_are_read_as_lists
      assert_equal [[1, "v", 2, nil, 7], [2, "w", 2, nil, 8]],
                   lists({ get: { **FOUND, lease_id: 7 } },
                         { get: { **FOUND, value: "w", lease_id: 8 } })
    end

    def test_lists_with_a_gap_are_not_matched
      [{ get: {} }, { get: { **FOUND, value: "" } }, { get: { **FOUND, expires: 5 } },
       { get: { **FOUND, lease_id: 5 } }, { set: { version: 2 } }, { error: { code: 14 } }]
        .each { |other| assert_nil lists(other, { get: FOUND }), other }
    end

    def test_only_a_lasting_crowd_shares_a_pipeline_which_ends_with_it
      before = count("pipelined")
      waiting = Array.new(Internal::Crowd::GETS_MIN) { hanging { @client.get("hang") } }
      Internal::Crowd::LASTING_GETS.times { @client.get("a") }
      assert_equal before, count("pipelined")
      assert_nil @client.get("a")
      assert_equal before + 1, count("pipelined")
      waiting.each { |thread| thread.kill.join }
      refute_includes Thread.list.map(&:name), "rasputin-pipeline"
    end

    def test_each_get_of_a_crowd_has_its_own_request_and_only_its_caller_gets_its_error
      printed = capture_io do
        waiting = Array.new(Internal::Crowd::GETS_MIN) { hanging { @client.get("hang") } }
        Internal::Crowd::LASTING_GETS.times { @client.get("a") }
        before = count("pipelined")
        Array.new(20) { Thread.new { @client.get("a") } }.each(&:join)
        assert_equal before + 20, count("pipelined")
        assert_raises(QuotaExceededError) { @client.get("refused") }
        waiting << hanging { @client.get("hang") }
        Timeout.timeout(PATIENCE / 3) { @client.close }
        waiting.each { |thread| assert_raises(ClosedError) { thread.join } }
      end
      refute_match(/pipeline/, printed.join)
    end

    private

    def lists(*results)
      results = results.map.with_index(1) { |result, id| { id:, **result } }
      bytes = Internal::Api.message("rasputin.kv.v1.PipelineResponse").new(results:).to_proto
      Internal::FoundValues.of(bytes)&.to_enum&.to_a
    end
  end
end
