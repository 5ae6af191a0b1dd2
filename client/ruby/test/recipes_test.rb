# frozen_string_literal: true

# Checks the blocks, threads and interrupts of locks, caches, producers and members of groups.

require_relative "node_case"

module Rasputin
  # The scenarios of tests/clients check what they do in a cluster.
  class RecipesTest < NodeCase
    def test_the_block_of_a_lock_runs_only_with_the_lock_and_releases_it
      assert_nil assert_grows("revoked") { @client.lock("taken", wait: 0) { flunk } }
      lock = assert_grows("revoked") { @client.lock("k") { |held| held unless held.lost? } }
      assert_predicate lock, :lost?
      assert_equal [{ collection: nil, key: "k", version: 1 }],
                   Commit.new.compare(lock.guard).comparisons
      assert_raises(InvalidArgumentError) { Commit.new.compare(lock.guard, absent: true) }
    end

    def test_a_killed_waiter_revokes_its_lease
      thread = hanging { @client.lock("hang") }
      assert_grows("revoked") { thread.kill.join }
    end

    def test_the_block_of_a_member_notes_all_deliveries_but_the_last
      assert_grows("revoked") do
        @client.log("l").member("s", group: "g") { |delivery| break if delivery.partition == 2 }
      end
      assert_equal "0,1", @client.get("noted").value
    end

    def test_a_member_knows_the_copy_of_a_position_that_a_commit_has_got
      @client.log("l").member("s", group: "g") do |delivery|
        Commit.new.set_position(delivery.position.dup) if delivery.partition.zero?
        break if delivery.partition == 2
      end
      assert_equal "1", @client.get("noted").value
    end

    def test_a_timeout_of_a_transaction_keeps_its_delivery_but_a_break_does_not
      @client.log("l").member("s", group: "g") do |delivery|
        break if delivery.partition == 2
        next @client.transaction { break } if delivery.partition == 1

        assert_raises(Timeout::Error) { Timeout.timeout(0.1) { @client.transaction { sleep } } }
      end
      assert_equal "1", @client.get("noted").value
    end

    def test_a_killed_transaction_keeps_its_delivery
      @client.log("l").member("s", group: "g") do |delivery|
        break if delivery.partition == 2

        hanging { @client.transaction { _1.get("hang") } }.kill.join if delivery.partition.zero?
      end
      assert_equal "1", @client.get("noted").value
    end

    def test_another_thread_closes_a_member_that_waits
      member = @client.log("l").member("hang", group: "g")
      thread = hanging { member.to_a }
      assert_grows("revoked") { member.close }
      assert_empty thread.value
    end

    def test_the_block_of_a_producer_waits_for_its_records
      before = count("produced")
      producer = @client.log("l").producer("s") { |one| break (1..2000).reduce(one) { one << "v" } }
      assert_equal [2000, 2000], [producer.appended, count("produced") - before]
      assert_raises(ClosedError) { producer << "late" }
    end

    def test_a_producer_waits_at_16_mib_and_reports_a_cancelled_call_as_unknown
      producer = @client.log("l").producer("hang")
      assert_grows("hung") { 16.times { producer << ("v" * (1 << 20)) } }
      assert_raises(Timeout::Error) { Timeout.timeout(0.1) { producer << "v" } }
      producer.cancel
      assert_raises(OutcomeUnknownError) { producer.flush }
    end

    def test_a_cache_hides_an_expired_value_and_frees_it
      rows = Internal::CachedRows.new(1000)
      rows.apply(Entry.of("stays".b, "".b, 1, nil, nil))
      rows.apply(Entry.of("goes".b, "v" * 2000, 1, 9, nil))
      assert_equal({ "stays" => "" }, rows.with_prefix(""))
      rows.advance(8)
      assert_raises(CacheTooLargeError) { rows.check_size }
      rows.advance(9)
      assert_nil rows.check_size
    end
  end
end
