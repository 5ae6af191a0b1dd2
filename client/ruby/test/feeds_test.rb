# frozen_string_literal: true

# Checks what the shared scenarios cannot see of positions, subscribers and shared gets.

require_relative "node_case"

module Rasputin
  # The drivers use cursors and pass text, so blocks and numbers are checked here.
  class FeedsTest < NodeCase
    def test_a_number_is_no_position
      [-> { @client.subscribe(after: 5) }, -> { @client.create_subscriber("a", after: 5) },
       -> { @client.log("l").read("s", after: [5]) }].each do |call|
        assert_match(/save positions/, assert_raises(InvalidArgumentError, &call).message)
      end
    end

    def test_a_block_that_raises_stores_only_what_it_has_acknowledged
      assert_raises(IOError) do
        @client.subscribe(name: "raises") do |batch|
          raise IOError if batch.position == "5"

          batch.acknowledge if batch.position == "3"
        end
      end
      assert_equal "3", stored("raises")
    end

    def test_reading_ahead_acknowledges_no_change
      @client.subscribe(name: "slices").each_slice(4).first
      assert_equal "1", stored("slices")
    end

    def test_a_batch_is_acknowledged_within_its_block_or_after_it
      @client.subscribe(name: "within") { |batch| break batch.acknowledge if batch.position == "4" }
      @client.subscribe(name: "after").first(3).reverse_each(&:acknowledge)
      assert_equal %w[4 3], [stored("within"), stored("after")]
      assert_raises(FailedPreconditionError) { @client.subscribe.first.acknowledge }
    end

    def test_an_operation_says_which_call_takes_its_option
      { Batch.new => "pass it to batch", Commit.new => "pass it to commit" }.each do |whole, advice|
        error = assert_raises(InvalidArgumentError) { whole.delete("k", timeout: 1) }
        assert_includes error.message, advice
        assert_raises(ArgumentError) { whole.delete("k", quorum: true) }
        assert_empty whole.operations
      end
    end

    def test_gets_outlast_an_interrupt_and_go_singly_if_they_are_too_large_together
      %w[large small].each { @client.set(_1, _1) }
      values = @client.transaction do |txn|
        txn.get("first")
        slow = hanging { txn.get("hang") }
        gets = %w[large small].map { |key| Thread.new { txn.get(key) } }
        eventually { gets.all?(&:stop?) }
        assert_grows("refused") { slow.kill.join }
        gets.map(&:value)
      end
      assert_equal %w[large small], values
    end

    private

    def stored(name) = @observer.get("position of #{name}").value
  end
end
