# frozen_string_literal: true

# This file checks sizes before a request is sent [L-7].

module Rasputin
  module Internal
    # Each check returns what it was given, or raises InvalidArgumentError.
    module Limits
      KEY_BYTES = 8 << 10
      VALUE_BYTES = 4 << 20
      REQUEST_BYTES = 16 << 20
      BATCH_OPERATIONS = 1024
      IDEMPOTENCY_KEY_BYTES = 256

      module_function

      def key?(bytes) = !bytes.empty? && bytes.bytesize <= KEY_BYTES

      def key(bytes)
        Arguments.refuse("the key has 0 bytes, but needs 1 to #{KEY_BYTES}") if bytes.empty?
        bytes.bytesize <= KEY_BYTES ? bytes : at_most(bytes, KEY_BYTES, "key")
      end

      def bound(bytes) = at_most(bytes, KEY_BYTES, "bound of the interval")

      def value(bytes) = at_most(bytes, VALUE_BYTES, "value")

      def request(bytes) = at_most(bytes, REQUEST_BYTES, "request")

      def batch(operations)
        return operations if operations.size <= BATCH_OPERATIONS

        Arguments.refuse("the batch has #{operations.size} operations, but the limit is " \
                         "#{BATCH_OPERATIONS}; divide it, or use a pipeline")
      end

      def at_most(bytes, limit, name)
        return bytes if bytes.bytesize <= limit

        Arguments.refuse("the #{name} has #{bytes.bytesize} bytes, but the limit is #{limit}")
      end
    end
  end
end
