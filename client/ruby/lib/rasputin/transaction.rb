# frozen_string_literal: true

# This file defines what the block of Client#transaction reads and writes through.

module Rasputin
  # One run of a transaction. It sees one state of the store and its own writes, and sends those
  # only at its end. If a read raises {ConflictError}, the run is over, and the block runs again.
  # Only its reads are thread-safe, and gets that wait for each other share one round trip. It
  # cannot be used after its block.
  class Transaction
    # @api private
    def initialize(ledger)
      @ledger = ledger
    end

    # Reads a key. The transaction commits only if the key is then unchanged.
    # @return [String, nil] the binary value, or nil if the key is absent
    def get(key, collection: nil)
      @ledger.get(name_of(collection), [Internal::Arguments.key(key)], single: true).first
    end

    # Reads several keys as {#get} does, in one round trip. The limits of a commit apply, which are
    # 1,024 keys and 16 MiB of values, except with +read_only+.
    # @param keys [Enumerable<String>]
    # @return [Array<String, nil>] the value of each key, in their order
    def get_many(keys, collection: nil)
      keys = Internal::Arguments.list(keys, "keys").to_a.map { Internal::Arguments.key(_1) }
      @ledger.get(name_of(collection), keys, single: false)
    end

    # Reads an interval as {Client#scan} names it. The transaction commits only if no key of the
    # part that was read has come, gone or changed.
    # @return [Hash{String => String}] the binary keys with their values, in the order of the scan
    def scan(prefix: nil, start: nil, stop: nil, limit: nil, reverse: false, collection: nil)
      @ledger.scan(name_of(collection), *Internal::Interval.of(prefix:, start:, stop:),
                   Internal::Arguments.number(limit, "limit"),
                   Internal::Arguments.flag(reverse, "reverse"))
    end

    # Writes a key at the end of the transaction, as {Client#set} describes it.
    # @return [nil]
    def set(key, value, collection: nil, expires_in: nil, lease: nil, keep_expiry: false, **others)
      Internal::Misplaced.in_commit(:set, others)
      @ledger.set(name_of(collection),
                  Internal::Operations.set(key, value, expires_in, lease, keep_expiry:))
    end

    # Removes a key at the end of the transaction.
    # @return [nil]
    def delete(key, collection: nil, **others)
      Internal::Misplaced.in_commit(:delete, others)
      @ledger.write(name_of(collection), :delete, Internal::Operations.key(key))
    end

    # Adds to a number at the end of the transaction, as {Client#add} describes it. It does not read
    # the key, and so causes no conflict.
    # @return [nil]
    def add(key, amount, collection: nil, expires_in: nil, **others)
      Internal::Misplaced.in_commit(:add, others)
      @ledger.add(name_of(collection), Internal::Adds.fields(key, amount, expires_in))
    end

    # Appends records to a stream of a log together with the writes.
    # @param records [String, Hash, LogRecord, Array] see {LogCollection#append}
    # @param partition [Integer, nil] by default each record goes to that of its key, or else to 0
    # @return [nil]
    def append(stream, records, collection:, partition: nil)
      @ledger.append(Internal::LogMessages.appends(collection, stream, records, partition))
    end

    # Requires a condition, as {Commit#compare} takes it. If it does not hold, the transaction
    # raises {FailedPreconditionError} and does not run again.
    # @return [nil]
    def require_key(key, collection: nil, value: nil, version: nil, absent: false, present: false)
      @ledger.demand(Internal::Operations.comparison(key, collection, value:, version:, absent:,
                                                                      present:))
    end

    # Sets the position of a group together with the writes. Pass only the {LogPosition} of a
    # delivery, or +collection+ and what {LogCollection#set_position} takes. If its conditions do
    # not hold, the transaction raises {FailedPreconditionError}.
    # @return [nil]
    def set_position(stream, next_offset = nil, **fields)
      @ledger.position(Internal::Operations.any_position(stream, next_offset, **fields))
    end

    # @return [String] the name of the class, without keys or values
    def inspect = "#<#{self.class.name}>"

    private

    def name_of(collection) = Internal::Arguments.full_collection(collection)
  end
end
