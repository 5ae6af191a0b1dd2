# frozen_string_literal: true

# This file defines the results of calls on keys, changes, leases and locks.

module Rasputin
  # A key with its value. Keys and values are frozen binary Strings.
  # @!attribute [r] key
  #   @return [String] the key
  # @!attribute [r] value
  #   @return [String, nil] the value, or nil if it was not asked for or is not available [L-9]
  # @!attribute [r] version
  #   @return [Integer] the version of the last write
  # @!attribute [r] expires
  #   @return [Integer, nil] the version from which on the key is absent
  # @!attribute [r] lease
  #   @return [Integer, nil] the id of the lease with which the key ends
  class Entry < Value
    include TextValue
    fields :key, :value, :version, :expires, :lease

    # @api private
    # Unlike +new+, it needs no Hash for the keywords.
    def self.of(key, value, version, expires, lease)
      allocate.fill(key, value, version, expires, lease)
    end

    # @api private
    def fill(key, value, version, expires, lease)
      @key = key.freeze
      @value = value.freeze
      @version = version
      @expires = expires
      @lease = lease
      freeze
    end

    # @return [Time, nil] when the key expires, by the clock of the cluster
    def expires_at = expires && Internal::Clock.time_at(expires >> 16)
  end

  # The result of a set.
  # @!attribute [r] version
  #   @return [Integer] the version of the write
  # @!method early?
  #   @return [Boolean] whether only the leader has the write so far, as some collections allow
  class SetResult < Value
    fields :version, :early?

    # @api private
    # Unlike +new+, it needs no Hash for the keywords.
    def self.of(version, early) = allocate.fill(version, early)

    # @api private
    def fill(version, early)
      @version = version
      @early = early
      freeze
    end
  end

  # The result of a compare-and-set.
  # @!method success?
  #   @return [Boolean] whether the condition held, and the value was written
  # @!method found?
  #   @return [Boolean] whether the key exists now
  # @!attribute [r] version
  #   @return [Integer, nil] the version that the key has now
  # @!attribute [r] value
  #   @return [String, nil] the value that the key has now, if it is available
  # @!method value_omitted?
  #   @return [Boolean] whether the node has left a large value out of its answer [L-9]
  class CompareAndSetResult < Value
    include TextValue
    fields :success?, :found?, :version, :value, :value_omitted?
  end

  # The result of a delete.
  # @!method found?
  #   @return [Boolean] whether the key existed
  # @!attribute [r] version
  #   @return [Integer, nil] the version of the removal
  # @!attribute [r] previous_version
  #   @return [Integer, nil] the version of the value that was removed
  # @!attribute [r] previous_value
  #   @return [String, nil] the value that was removed, if it is available
  # @!method value_omitted?
  #   @return [Boolean] whether the node has left a large value out of its answer [L-9]
  class DeleteResult < Value
    fields :found?, :version, :previous_version, :previous_value, :value_omitted?
  end

  # The result of an add: the key holds the +sum+ with this +version+.
  class AddResult < Value
    fields :sum, :version
  end

  # The result of a commit.
  # @!method success?
  #   @return [Boolean] whether all comparisons held; if not, the other branch ran
  # @!attribute [r] version
  #   @return [Integer] the version of all writes
  # @!attribute [r] results
  #   @return [Array<Entry, SetResult, DeleteResult, AddResult, Error, nil>] one for each operation
  #     that ran
  # @!attribute [r] failed_comparison
  #   @return [Integer, nil] the index of a comparison that failed; positions count behind them
  # @!attribute [r] appended
  #   @return [Array<LogAppended>] one for each partition that got records
  # @!method repeated?
  #   @return [Boolean] whether this is the answer of an earlier commit with the idempotency key
  class CommitResult < Value
    fields :success?, :version, :results, :failed_comparison, :appended, :repeated?

    # The last two fields may be left out.
    def self.new(appended: [], repeated: false, **) = super
  end

  # One write or deletion that a subscription delivers.
  # @!attribute [r] key
  #   @return [String] the key, or the name of the stream, object or metric
  # @!attribute [r] value
  #   @return [String, nil] the new value, or nil for a deletion and with +keys_only+
  # @!attribute [r] version
  #   @return [Integer] the version of the change
  # @!method deleted?
  #   @return [Boolean] whether the key was deleted
  # @!attribute [r] expires
  #   @return [Integer, nil] the version from which on the key is absent
  # @!attribute [r] lease
  #   @return [Integer, nil] the id of the lease with which the key ends
  # @!attribute [r] position
  #   @return [String, nil] which part of a stream, object or metric has changed
  # @!method expired?
  #   @return [Boolean] whether the key was deleted because it had expired; such a change comes soon
  #     after the expiry, unless the key is written again before
  # @!attribute [r] transaction
  #   @return [Integer, nil] a number that only the changes of one transaction share, or nil for a
  #     change that belongs to none
  # @!attribute [r] previous
  #   @return [Entry, nil] what the key held before; nil for a new key, and without +previous+
  class KeyChange < Value
    include TextValue
    fields :key, :value, :version, :deleted?, :expires, :lease, :position, :expired?, :transaction,
           :previous

    # The last three fields may be left out.
    def self.new(expired: false, transaction: nil, previous: nil, **) = super
  end

  # Some changes, or only a new mark.
  # @!attribute [r] changes
  #   @return [Array<KeyChange>] the changes, which are whole transactions unless +by_key+ is set
  # @!attribute [r] complete_to
  #   @return [Integer] the version up to which all changes are delivered
  # @!attribute [r] position
  #   @return [String] it stands for that version, and also names the cluster, the collection and
  #     its history; save it, and resume with it as +after+
  class ChangeBatch < Value
    fields :changes, :complete_to, :position

    # The position may be left out.
    def self.new(position: nil, **) = super

    # @api private
    def self.of(changes, complete_to, position, receipt)
      allocate.fill(changes, complete_to, position, receipt)
    end

    # @api private
    def fill(changes, complete_to, position, receipt)
      @receipt = receipt
      initialize(changes:, complete_to:, position:)
    end

    # Marks this batch of a named subscriber, and all before it, as processed. Any thread may call
    # it. The mark is stored about once a second, and when the subscription ends. After that end,
    # this call stores it at once.
    # @return [nil]
    # @raise [FailedPreconditionError] if another subscription has taken the name over
    def acknowledge
      unless @receipt
        raise Internal::Failure.unmet("only a batch of a named subscriber can be acknowledged; " \
                                      "subscribe with a name, or save the position").to_error
      end
      @receipt.acknowledge
      nil
    end
  end

  # A subscriber whose position the cluster stores.
  # @!attribute [r] name
  #   @return [String] its name, which belongs to the user and the collection
  # @!attribute [r] user
  #   @return [String, nil] who has made it, or nil in a cluster without users
  # @!attribute [r] start
  #   @return [String, nil] its first key; nil without one, and for a subscriber of another user
  # @!attribute [r] stop
  #   @return [String, nil] the key before which it stops, or nil in the same cases
  # @!attribute [r] complete_to
  #   @return [Integer] the version up to which it has acknowledged every change
  # @!attribute [r] lag
  #   @return [Float] the age of that version in seconds
  class Subscriber < Value
    fields :name, :user, :start, :stop, :complete_to, :lag
  end

  # The end of a wait for a change.
  # @!method changed?
  #   @return [Boolean] whether something may have changed; if not, the time is over
  # @!attribute [r] version
  #   @return [Integer] the version to pass as +after+ in order to wait on
  class WaitResult < Value
    fields :changed?, :version
  end

  # A key that was set with a lease.
  # @!attribute [r] collection
  #   @return [String] the name of its collection
  # @!attribute [r] key
  #   @return [String] the key
  class LeasedKey < Value
    fields :collection, :key
  end

  # The description of a lease.
  # @!attribute [r] ttl
  #   @return [Float] the seconds that were granted
  # @!attribute [r] remaining
  #   @return [Float] the seconds after which it ends unless it is renewed
  # @!attribute [r] keys
  #   @return [Array<LeasedKey>] up to 1,000 of its keys
  # @!method more_keys?
  #   @return [Boolean] whether it has more keys than are listed
  # @!attribute [r] user
  #   @return [String, nil] who granted it, or nil without TLS
  class LeaseInfo < Value
    fields :ttl, :remaining, :keys, :more_keys?, :user
  end

  # A lease that has not ended. It has an +id+, and +ttl+ and +user+ as in a {LeaseInfo}.
  class ListedLease < Value
    fields :id, :ttl, :user
  end

  # The condition that the +key+ of a lock in its +collection+ still has the +version+ of the token.
  class Guard < Value
    fields :collection, :key, :version
  end

  # The winner of an election.
  # @!attribute [r] name
  #   @return [String] its binary name
  # @!attribute [r] term
  #   @return [Integer] the token of its lock
  class Leader < Value
    fields :name, :term
  end

  # The key or interval on which a call has met another transaction.
  # @!attribute [r] collection
  #   @return [String] the name of its collection
  # @!attribute [r] key
  #   @return [String] the key, or the first key of the interval; it is cut after 1 KiB
  # @!attribute [r] stop
  #   @return [String, nil] nil for a single key; otherwise the interval ends before this key, which
  #     is cut in the same way, and is empty at the end of the collection
  class ConflictKey < Value
    fields :collection, :key, :stop
  end
end
