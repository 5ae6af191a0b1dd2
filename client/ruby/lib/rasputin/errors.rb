# frozen_string_literal: true

# This file defines the errors that calls raise [L-6].

module Rasputin
  # The base of all errors of the library. Its message never shows keys, values or tokens.
  class Error < StandardError
    # @return [Symbol] the gRPC code, such as +:unavailable+
    attr_reader :code
    # @return [Symbol, nil] the reason from the API's table, such as +:not_leader+
    attr_reader :reason
    # @return [Integer, nil] the lowest version that can still be read, if the history is gone
    attr_reader :oldest_version
    # @return [Integer, nil] where the partition begins, if an offset is out of range
    attr_reader :oldest_offset
    # @return [Integer, nil] where the partition ends, if an offset is out of range
    attr_reader :end_offset
    # @return [ConflictKey, nil] the key that was in the way of a conflict, if a node has named one
    attr_reader :conflict

    # Makes an error. Programs need this only in their own tests.
    def initialize(message = nil, code: :unknown, reason: nil, oldest_version: nil,
                   oldest_offset: nil, end_offset: nil, conflict: nil)
      super(message)
      @code = code
      @reason = reason
      @oldest_version = oldest_version
      @oldest_offset = oldest_offset
      @end_offset = end_offset
      @conflict = conflict
    end

    # Tells whether the call was a write that may have been executed, or may still be.
    # @return [Boolean]
    def outcome_unknown? = false
  end

  # A write may or may not have been executed. Read before you write again.
  class OutcomeUnknownError < Error
    # (see Error#outcome_unknown?)
    def outcome_unknown? = true
  end

  # The request breaks a rule or a limit.
  class InvalidArgumentError < Error; end

  # The collection or the subscriber does not exist, or the lease has ended. A missing key is not an
  # error.
  class NotFoundError < Error; end

  # A collection of another type or a subscriber has the name, or the idempotency key was used.
  class AlreadyExistsError < Error; end

  # The state does not allow the call, or a required condition of a transaction does not hold.
  class FailedPreconditionError < Error; end

  # The process was forked after it had used gRPC, and gRPC does not work in the child [L-4].
  class ForkError < FailedPreconditionError; end

  # Other transactions were in the way until the timeout. Nothing was written. See
  # {Error#conflict}.
  class ConflictError < Error; end

  # No node could serve the call within the timeout. Nothing was written.
  class UnavailableError < Error; end

  # The time of the call ran out. Nothing was written.
  class DeadlineExceededError < Error; end

  # The cluster has refused the call several times because it is overloaded.
  class OverloadedError < Error; end

  # The collection holds more than its quota.
  class QuotaExceededError < Error; end

  # A {Cache} needs more than its +bytes_max+.
  class CacheTooLargeError < Error; end

  # The caller has no valid certificate or token.
  class UnauthenticatedError < Error; end

  # No grant of the caller covers the request.
  class PermissionDeniedError < Error; end

  # The history does not reach back to the version, or the position belongs to another cluster,
  # collection or history. See {Error#oldest_version}.
  class HistoryGoneError < Error; end

  # The offset is trimmed or lies beyond the end. See {Error#oldest_offset} and {Error#end_offset}.
  class OffsetOutOfRangeError < Error; end

  # The upload has ended, or the version that was being read is removed. Begin the transfer again.
  class ObjectGoneError < Error; end

  # A replica is damaged, or the bytes of an object fail their checksum.
  class DataLossError < Error; end

  # The client, or what it has made, is closed. Nothing was written.
  class ClosedError < Error; end
end
