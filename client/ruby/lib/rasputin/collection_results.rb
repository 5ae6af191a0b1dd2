# frozen_string_literal: true

# This file defines the results of calls on collections.

module Rasputin
  # The description of the collection with this +name+, and an +id+ that is never used again.
  # @!attribute [r] type
  #   @return [Symbol] a type that {Client#create_collection} takes, or one of the cluster's own
  # @!attribute [r] options
  #   @return [Hash{Symbol => Object}] its settings, as {Client#create_collection} takes them
  # @!method ready?
  #   @return [Boolean] whether its creation is finished
  # @!method dropping?
  #   @return [Boolean] whether it is being dropped
  # @!method over_quota?
  #   @return [Boolean] whether its data exceeds +quota_bytes+
  class CollectionInfo < Value
    fields :id, :name, :type, :options, :ready?, :dropping?, :over_quota?
  end

  # The collections of a cluster.
  # @!attribute [r] collections
  #   @return [Array<CollectionInfo>] ordered by id
  # @!method incomplete?
  #   @return [Boolean] always false, because the list is complete
  class CollectionList < Value
    fields :collections, :incomplete?
  end
end
