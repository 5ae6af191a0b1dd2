# frozen_string_literal: true

# This file says why an operation of a batch or a commit lacks an option of its single call [L-41].

module Rasputin
  module Internal
    # Each method takes the keywords that are left over, and raises unless they ask for nothing.
    module Misplaced
      OF_WHOLE_BATCH = "it applies to all operations together; pass it to batch"
      AT_LEADERS = "a batch reads at the leaders; use get or a pipeline"
      IN_BATCH = {
        **%i[collection timeout quorum read_index at].to_h { [_1, OF_WHOLE_BATCH] },
        max_staleness: AT_LEADERS, at_least_version: AT_LEADERS,
        lease: "a lease needs a transaction; use a single call, a pipeline or a commit",
        idempotency_key: "a batch remembers no keys; use a single call, a pipeline or a commit"
      }.freeze

      OF_WHOLE_COMMIT = "it applies to all operations together; pass it to commit or transaction"
      AT_OWN_VERSION = "a commit reads at its own version; use get or a pipeline"
      IN_COMMIT = {
        **%i[at max_staleness read_index at_least_version].to_h { [_1, AT_OWN_VERSION] },
        timeout: OF_WHOLE_COMMIT, idempotency_key: OF_WHOLE_COMMIT,
        quorum: "a commit always waits for a quorum; only set and batch need it"
      }.freeze

      module_function

      def in_batch(call, options) = refuse(call, options, "a batch", IN_BATCH)

      def in_commit(call, options) = refuse(call, options, "a commit or a transaction", IN_COMMIT)

      # The call is the name of the client's method.
      def refuse(call, options, whole, reasons)
        options.each do |name, given|
          unless Client.instance_method(call).parameters.include?([:key, name])
            raise ArgumentError, "unknown keyword: #{name.inspect}"
          end
          next unless given

          Arguments.refuse("an operation of #{whole} does not take #{name}, because " \
                           "#{reasons.fetch(name)}")
        end
      end
    end
  end
end
