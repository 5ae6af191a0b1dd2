# frozen_string_literal: true

# This file gives producers and pipelines their time at the end of a program [L-28].

module Rasputin
  module Internal
    # A buffer has +finish_at_exit+, which waits until a deadline, and +report_at_exit+. It stays
    # open, because a later handler of the exit may still use it. This module is thread-safe.
    module Ending
      SECONDS = 5
      # The thread of a busy buffer keeps it alive.
      @buffers = ObjectSpace::WeakMap.new
      @armed = false
      @seconds_left = SECONDS
      @last_run = nil

      class << self
        def enlist(buffer) = @buffers[buffer] = buffer

        # Tells whether the error asks the program to end, as +exit+ and SIGTERM do. Ctrl-C asks
        # for no further wait.
        def exit?(error)
          error.is_a?(SystemExit) || (error.is_a?(SignalException) && !error.is_a?(Interrupt))
        end

        # Gives a buffer its time if the error is an exit, which is about to cancel the buffer.
        def finish(buffer, error) = (buffer.finish_at_exit(Clock.now + SECONDS) if exit?(error))

        # All note what is open before the first one is awaited.
        def finish_all(buffers, deadline = Clock.now + SECONDS)
          [Clock.now, deadline].each { |time| buffers.each { _1.finish_at_exit(time) } }
        end

        # A buffer calls this whenever it takes something. So work in a later handler of the exit,
        # where Minitest and Sinatra run whole programs, is followed by a further run.
        def arm
          return if @armed

          @armed = true
          at_exit { run }
        end

        private

        def run
          @armed = false
          # The time since an earlier run earns back what that has used.
          now = Clock.now
          deadline = now + [@seconds_left + now - (@last_run || now), SECONDS].min
          buffers = @buffers.values
          finish_all(buffers, deadline)
        ensure
          @last_run = Clock.now
          @seconds_left = [deadline - @last_run, 0].max
          buffers&.each(&:report_at_exit)
        end
      end

      # Handlers run in reverse order, so this one follows those that the program adds.
      arm
    end
  end
end
