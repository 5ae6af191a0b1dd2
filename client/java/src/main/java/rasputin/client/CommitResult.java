// The result of a commit.

package rasputin.client;

import java.util.OptionalInt;

/**
 * Says what a commit did.
 *
 * @param success All conditions held. Otherwise the operations of {@code otherwise} ran.
 * @param version All writes have this version.
 * @param failedCondition Without success, this is the index of a condition that failed.
 * @param results The results of the operations that ran.
 */
public record CommitResult(
    boolean success, long version, OptionalInt failedCondition, Results results) {}
