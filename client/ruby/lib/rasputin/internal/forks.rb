# frozen_string_literal: true

# This file tells whether gRPC can be used in this process [L-4].

module Rasputin
  module Internal
    # The gem binds itself to the process that makes the first channel or credentials.
    module Forks
      ADVICE = "gRPC was used before this process was forked, and does not work in the child; " \
               "end this child with exit!, and make the first call after the fork, or use " \
               "GRPC.prefork with GRPC_ENABLE_FORK_SUPPORT=1 if your grpc gem has it"
      @first_user = nil
      @started = false
      @inherited = []

      class << self
        # Runs a block that makes objects of gRPC. The gem's own check also notices a use by other
        # libraries, but it takes locks first that a thread of the parent may have held.
        def guard(&)
          @first_user ||= ThisProcess.mark
          check
          @started ? yield : start(&)
        rescue RuntimeError => e
          e.message.include?("fork") ? refuse : raise
        end

        def check = (refuse if @first_user && @first_user != ThisProcess.mark && !supported?)

        # Keeps the garbage collector from shutting down connections that the parent still uses.
        def keep(state) = @inherited << state

        def refuse
          raise ForkError.new(ADVICE, code: :failed_precondition, reason: :failed_precondition)
        end

        def supported? = GRPC.respond_to?(:postfork_child) && ENV["GRPC_ENABLE_FORK_SUPPORT"] == "1"

        private

        # The first channel waits for the gem's polling thread, and aborts the process if a signal
        # or a wakeup ends that wait. Neither reaches a thread that nobody else knows.
        def start(&) = Task.new("start", &).value.tap { @started = true }
      end
    end
  end
end
