# frozen_string_literal: true

# This file defines the calls of a client that see or change several keys as one.

module Rasputin
  class Client
    # Transactions, commits and snapshots.
    module Transactions
      # Runs the block, and commits its writes if nothing that it has read has changed. Each run
      # sees one state of the store. After a conflict the block runs again, so it should have no
      # other effects. Transactions that conflict on a key take turns, the oldest first.
      #
      # Nothing is written if the block raises, or is left with +break+, +return+ or +throw+. The
      # last three log a warning if they discard writes.
      # @example
      #   client.transaction { |txn| txn.set("visits", (txn.get("visits").to_i + 1).to_s) }
      # @param read_only [Boolean] runs the block once, on a snapshot, with no limit on reads
      # @param collections [Array<String>, nil] those of that snapshot; by default only "default"
      # @param idempotency_key [String, nil] your own name for the transaction; see {#set}
      # @param timeout [Numeric, nil] the seconds for each call, after which no new run begins
      # @yieldparam transaction [Transaction]
      # @return [Object] the value of the block in its last run
      # @raise [ConflictError] if each run until the timeout had a conflict
      # @raise [FailedPreconditionError] if a required condition or a position does not hold
      # @raise [AlreadyExistsError] if a transaction with the idempotency key has committed before
      def transaction(read_only: false, collections: nil, idempotency_key: nil, timeout: nil,
                      &block)
        Internal::Arguments.flag(read_only, "read_only")
        key = Internal::Arguments.idempotency_key(idempotency_key)
        names = Array(collections).map { Internal::Arguments.full_collection(_1) }
        if read_only && key
          Internal::Arguments.refuse("a reader needs no idempotency_key; leave it out")
        elsif !read_only && names.any?
          Internal::Arguments.refuse("collections needs read_only; pass both or neither")
        end
        runs = Internal::TransactionRuns.new(@transport, timeout, key)
        names = ["default"] if names.empty?
        Internal::InHand.watching_outages do
          read_only ? runs.read_only(names, &block) : runs.until_committed(&block)
        end
      end

      # Runs one of two lists of operations atomically. A failed comparison is not an error.
      # @example
      #   client.commit do |commit|
      #     commit.compare("lock", absent: true).set("lock", "mine", lease:)
      #     commit.otherwise.get("lock")
      #   end
      # @param idempotency_key [String, nil] see {#set}; only a commit that succeeds uses it up, and
      #   +otherwise+ must not write
      # @yieldparam commit [Commit]
      # @return [CommitResult]
      def commit(idempotency_key: nil, timeout: nil)
        commit = Commit.new
        yield commit
        fields = { comparisons: commit.comparisons, operations: commit.operations,
                   otherwise: commit.otherwise.operations, positions: commit.positions,
                   appends: commit.appends,
                   idempotency_key: Internal::Arguments.idempotency_key(idempotency_key) }
        response = Internal::RunCommits.commit(@transport, fields, timeout)
        Internal::KeyMessages.committed(response, fields)
      end

      # Chooses a version that has whole transactions only, and keeps it readable for a while. Pass
      # it to reads as +at+, and to {#subscribe} as +after_version+.
      # @param prefix [String, nil] see {#scan}, also for +start+ and +stop+
      # @param intervals [Array<Hash>, nil] several intervals instead, each with those three
      #   keywords and +:collection+
      # @param hold [Numeric, nil] the seconds for which it stays, from a minute by default to 600
      # @param at [Integer, nil] prolongs the snapshot of this version instead of taking one
      # @return [Integer] the version
      def snapshot(prefix: nil, start: nil, stop: nil, collection: nil, intervals: nil, hold: nil,
                   at: nil, timeout: nil)
        own = { prefix:, start:, stop: }.compact
        Internal::Arguments.one_of({ intervals:, "prefix, start and stop": own.first },
                                   optional: true)
        intervals = intervals.nil? ? [own] : Internal::Arguments.list(intervals, "intervals")
        intervals = intervals.map { |one| Internal::Interval.fields(collection:, **one) }
        fields = { intervals:, at: Internal::Arguments.version(at, "at"),
                   hold_ms: Internal::Arguments.milliseconds(hold, "hold") }
        @transport.call(Internal::Api::TXN[:snapshot], fields, timeout).version
      end
    end
  end
end
