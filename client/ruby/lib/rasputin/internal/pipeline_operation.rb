# frozen_string_literal: true

# This file holds one operation of a pipeline.

module Rasputin
  module Internal
    # The intake gives it its id. From then on only the engine's thread uses it.
    class PipelineOperation
      # This covers the request id, the other numbers and the framing.
      OVERHEAD_BYTES = 64

      attr_reader :kind, :fields, :timeout, :future, :bytes, :deadline, :slot
      attr_accessor :id
      # The attempts are nil until one has failed. While the operation is sent, its result is due at
      # that time. After a failure, its repeat is.
      attr_accessor :attempts, :due
      # The order holds an operation back while its key is busy. Riders share a get's result.
      attr_accessor :held, :riders

      def initialize(kind, fields, timeout, future)
        @kind = kind
        @fields = fields
        @timeout = timeout
        @future = future
        key = fields[:key]
        name = fields[:collection]
        @slot = name && !name.empty? && name != "default" ? key.hash ^ [name].hash : key.hash
        @bytes = OVERHEAD_BYTES + key.bytesize
        @bytes += fields[:value].bytesize if kind != :get && fields.key?(:value)
        @bytes += fields[:expected_value].bytesize if kind == :cas && fields.key?(:expected_value)
        @id = @deadline = @attempts = @due = @held = @riders = nil
      end

      # Returns the deadline.
      def start(now) = @deadline = now + @timeout

      def renew(time) = @deadline = [@deadline, time + @timeout].max

      def write? = @kind != :get

      def same_get?(other) = !other.write? && other.timeout == @timeout && other.fields == @fields

      def done? = @future.done?

      def sequence = @fields[:request_id]&.fetch(:sequence)

      # Tells whether it is open, and has enough time left for an attempt [L-2].
      def sendable?(now)
        left = @deadline - now
        !@future.done? && (left >= Attempts::TIME_MIN || left >= Attempts.time_min(@timeout))
      end
    end
  end
end
