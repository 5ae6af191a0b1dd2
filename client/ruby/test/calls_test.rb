# frozen_string_literal: true

# Checks ordinary calls as Ruby programs make them. "rake signatures" runs it with checks of types.

require_relative "node_case"

module Rasputin
  # The scenarios of tests/clients check what the calls do.
  class CallsTest < NodeCase
    def test_values_come_back_binary_and_frozen
      @client.set("größe", "✓")
      entry = @client.get("größe".b)
      assert_equal ["größe".b, "✓".b, "✓"], [entry.key, entry.value, entry.text]
      assert [entry, entry.key, entry.value].all?(&:frozen?)
    end

    def test_a_batch_has_its_results_in_order
      missing, written = @client.batch { |batch| batch.get("a").set("b", "c") }
      assert_nil missing
      assert_kind_of SetResult, written
      assert_empty(@client.batch { nil })
    end

    def test_a_cursor_is_lazy_and_each_begins_anew
      before = count("scans")
      cursor = @client.scan(prefix: "a", page_size: 2)
      assert_equal before, count("scans")
      2.times { assert_equal %w[a0000 a0001], cursor.lazy.map(&:key).first(2) }
      assert_kind_of Enumerator, cursor
    end

    def test_each_goes_on_where_next_has_stopped
      cursor = @client.scan(prefix: "a", limit: 3)
      assert_equal %w[a0000 a0000 a0001 a0002], [cursor.peek, cursor.next, *cursor].map(&:key)
      assert_equal "a0000", cursor.rewind.next.key
      cursor.close
      assert_raises(StopIteration) { cursor.next }
    end

    def test_a_cursor_has_one_place_and_works_in_the_fibers_of_enumerators
      cursor = @client.scan(prefix: "a", limit: 3)
      assert_equal %w[a0000 a0001 a0002], [cursor.next, *cursor.next_values, cursor.next].map(&:key)
      keys = @client.scan(prefix: "a", page_size: 1).lazy.map(&:key)
      assert_equal %w[a0000 a0001], [keys.next, keys.next]
    end

    def test_a_scan_tells_its_version_unless_each_page_has_its_own
      versions = [false, true].map { @client.scan(each_page: _1).tap(&:first).version }
      assert_equal [77, nil], versions
    end

    def test_another_each_goes_on_with_a_subscription_from_now_on
      cursor = @client.subscribe
      assert_equal [1, 2, 3], Array.new(3) { cursor.first.complete_to }
    end

    def test_the_block_of_a_pipeline_waits_for_its_results
      futures = @client.pipeline { |pipeline| break Array.new(2000) { pipeline.set("a", "b") } }
      assert futures.all?(&:done?)
      assert_kind_of SetResult, futures.last.value
    end

    def test_threads_share_a_pipeline
      @client.pipeline do |pipeline|
        threads = Array.new(4) { Thread.new { Array.new(100) { pipeline.delete("a").value } } }
        assert_equal 400, threads.flat_map(&:value).grep(DeleteResult).size
      end
    end

    def test_the_block_of_a_lease_revokes_it
      lease = assert_grows("revoked") { @client.grant_lease(60) { |one| one unless one.lost? } }
      assert_predicate lease, :lost?
    end

    def test_a_read_only_transaction_prolongs_its_snapshot
      now = Internal::Clock.method(:now)
      @client.transaction(read_only: true) do |txn|
        before = count("snapshots")
        [10, 21, 25].each do |late|
          Internal::Clock.stub(:now, -> { now.call + late }) { txn.get("k") }
        end
        assert_equal before + 1, count("snapshots")
      end
    end

    def test_an_option_without_effect_is_refused
      assert_raises(InvalidArgumentError) { @client.set("k", "v", idempotency_key: "") }
      assert_raises(InvalidArgumentError) { @client.set("k", "v", keep_expiry: true, lease: 1) }
      [{ collections: ["a"] }, { read_only: true, idempotency_key: "a" }].each do |options|
        assert_raises(InvalidArgumentError) { @client.transaction(**options) { flunk } }
      end
    end

    def test_a_commit_waits_in_a_burst_until_another_has_made_its_first_attempt
      gate = Internal::CommitGate.new(1)
      scope = Internal::Scope.new
      gate.pass(scope, 0) do |place|
        attempts = Internal::Attempts.new(1, nil, write: true, place:,
                                                  queued_deadline: Internal::Clock.now + 300)
        assert_operator attempts.left, :<=, 1
        assert_raises(DeadlineExceededError) { gate.pass(scope, 0.01) { flunk } }
        assert_operator attempts.left, :>, 200
        waiter = Thread.new { gate.pass(scope, PATIENCE) { :passed } }
        assert_nil waiter.join(0.05)
        attempts.note(Internal::Failure.silent, nil)
        assert_equal :passed, waiter.value
      end
    end

    def test_a_transaction_ends_with_its_block
      kept = @client.transaction(&:itself)
      assert_raises(FailedPreconditionError) { kept.set("a", "b") }
    end

    def test_an_object_comes_from_a_string_or_an_io
      data = Random.bytes((3 << 20) + 1)
      [data, StringIO.new(data)].each do |source|
        done = @client.objects("o").put("a", source)
        assert_equal [data.size, Internal::Crc32c.of(data)], [done.size, done.crc32c]
      end
    end
  end
end
