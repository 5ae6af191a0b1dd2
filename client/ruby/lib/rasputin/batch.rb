# frozen_string_literal: true

# This file collects the operations of a batch.

module Rasputin
  # The operations that {Client#batch} sends. Each method adds one operation, and returns the batch.
  # It refuses the further keywords of the method of {Client}, and says which call takes them.
  class Batch
    # @api private
    attr_reader :operations

    # @api private
    def initialize
      @operations = []
    end

    # Adds a read, whose result is an {Entry} or nil.
    def get(key, **others) = add(:get, Internal::Operations.key(key), others)

    # Adds a write, whose result is a {SetResult}.
    def set(key, value, expires_in: nil, keep_expiry: false, **others)
      add(:set, Internal::Operations.set(key, value, expires_in, nil, keep_expiry:), others)
    end

    # Adds a write with a condition, whose result is a {CompareAndSetResult}.
    def compare_and_set(key, value, expected_value: nil, expected_version: nil,
                        expected_absent: false, expires_in: nil, keep_expiry: false, **others)
      conditions = { expected_value:, expected_version:, expected_absent: }
      fields = Internal::Operations.cas(key, value, expires_in, nil, keep_expiry:, **conditions)
      add(:cas, fields, others, :compare_and_set)
    end

    # Adds a removal, whose result is a {DeleteResult}.
    def delete(key, **others) = add(:delete, Internal::Operations.key(key), others)

    private

    def add(kind, fields, others, call = kind)
      Internal::Misplaced.in_batch(call, others)
      @operations << { kind => fields }
      self
    end
  end
end
