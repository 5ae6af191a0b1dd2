# frozen_string_literal: true

# This file collects the comparisons and operations of a commit.

module Rasputin
  # Operations that run together. Gets see the state before the writes, and a key may be written
  # once. Each method returns the branch. It refuses the further keywords of the method of {Client},
  # and says which call takes them.
  class Branch
    # @api private
    attr_reader :operations

    # @api private
    def initialize
      @operations = []
    end

    # Adds a read, whose result is an {Entry} or nil.
    def get(key, collection: nil, **others)
      push(collection, :get, Internal::Operations.key(key), others)
    end

    # Adds a write as {Client#set} describes it, whose result is a {SetResult}.
    def set(key, value, collection: nil, expires_in: nil, lease: nil, keep_expiry: false, **others)
      fields = Internal::Operations.set(key, value, expires_in, lease, keep_expiry:)
      push(collection, :set, fields, others)
    end

    # Adds a removal, whose result is a {DeleteResult}.
    def delete(key, collection: nil, **others)
      push(collection, :delete, Internal::Operations.key(key), others)
    end

    # Adds to a number as {Client#add} describes it. The result is an {AddResult}.
    def add(key, amount, collection: nil, expires_in: nil, **others)
      push(collection, :add, Internal::Adds.fields(key, amount, expires_in), others)
    end

    private

    def push(collection, kind, fields, others)
      Internal::Misplaced.in_commit(kind, others)
      @operations << { collection: Internal::Arguments.collection(collection), kind => fields }
      self
    end
  end

  # What {Client#commit} sends. Its own operations run if all comparisons hold.
  class Commit < Branch
    # @return [Branch] the operations that run if a comparison fails
    attr_reader :otherwise
    # @api private
    attr_reader :comparisons, :positions, :appends

    # @api private
    def initialize
      super
      @otherwise = Branch.new
      @comparisons = []
      @positions = []
      @appends = []
    end

    # Adds a condition on a key. Pass exactly one of +value+, +version+, +absent+ and +present+,
    # or only the {Guard} of a lock.
    # @return [self]
    def compare(key, collection: nil, value: nil, version: nil, absent: false, present: false)
      @comparisons << Internal::Operations.comparison(key, collection, value:, version:, absent:,
                                                                       present:)
      self
    end

    # Adds the condition that an interval holds exactly these keys with these versions.
    # @param entries [Enumerable<Entry>] what a scan of the interval has returned, at most 1,000
    # @return [self]
    def compare_interval(entries, collection: nil, prefix: nil, start: nil, stop: nil)
      start, stop = Internal::Interval.of(prefix:, start:, stop:)
      @comparisons << Internal::Operations.interval(Internal::Arguments.collection(collection),
                                                    start, stop, entries)
      self
    end

    # Appends records together with the operations, as {Transaction#append} takes them.
    # @return [self]
    def append(stream, records, collection:, partition: nil)
      @appends.concat(Internal::LogMessages.appends(collection, stream, records, partition))
      self
    end

    # Sets the position of a group together with the operations, as {Transaction#set_position}
    # takes it. Its conditions count as one more comparison.
    # @return [self]
    def set_position(stream, next_offset = nil, **fields)
      @positions << Internal::Operations.any_position(stream, next_offset, **fields)
      self
    end
  end
end
