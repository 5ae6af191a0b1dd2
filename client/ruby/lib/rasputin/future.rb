# frozen_string_literal: true

# This file defines the result to come of an operation of a pipeline.

module Rasputin
  # The result of an operation that is under way. It is thread-safe. Interrupting a wait for it
  # does not withdraw the operation; {Pipeline#cancel} does. Unless {#value} or {#error} is called,
  # its error is raised by {Pipeline#flush} or {Pipeline#close}.
  class Future
    # @api private
    attr_accessor :mark

    # @api private
    def initialize(intake)
      @intake = intake
      @outcome = @mark = nil
      @done = false
    end

    # @!method done?
    #   @return [Boolean] whether the result or the error is there
    # A pipeline asks several times for each operation, and a reader is faster than a method.
    attr_reader :done
    alias done? done
    remove_method :done

    # Waits for the operation, which ends at the latest with its own timeout.
    # @param timeout [Numeric, nil] the most seconds to wait here
    # @return [Boolean] whether it is done
    def wait(timeout = nil)
      @done || @intake.await(self, Internal::Arguments.seconds(timeout, "timeout"))
    end

    # Waits, and returns what the single call would have returned.
    # @raise [Error] what the single call would have raised
    def value
      read unless @done
      @outcome.is_a?(Error) ? raise(error) : @outcome
    end

    # Waits for the operation.
    # @return [Error, nil] its error, or nil if it has succeeded
    def error
      read unless succeeded?
      @outcome if @outcome.is_a?(Error)
    end

    # @return [String] the name of the class and the state
    def inspect = "#<#{self.class.name} #{done? ? "done" : "pending"}>"

    # @api private
    def succeeded? = @done && !@outcome.is_a?(Error)

    # @api private
    # Only the first outcome counts, and gives true. The error is the outcome, or nil.
    def settle(outcome, error)
      return false if @done

      @intake.unread.add(self, error) if error
      @outcome = outcome
      @done = true
    end

    private

    def read
      @intake.unread.read(self) unless @intake.inherited?
      wait
    end
  end
end
