// A cursor over a list that the API gives a page at a time.

package rasputin.client;

import java.util.List;
import java.util.function.Function;

/** Fetches the next page while the user reads this one. */
final class PagedCursor<R, T> extends Cursor<T> {
  private final Function<R, List<T>> items;
  private final Function<R, Work<R>> following;
  private Work<R> page;

  /** The last function starts the call for the page behind a response, or returns null. */
  PagedCursor(
      Caller caller, Work<R> first, Function<R, List<T>> items, Function<R, Work<R>> following) {
    super(caller);
    this.items = items;
    this.following = following;
    page = track(first);
  }

  @Override
  List<T> fetch() {
    if (page == null) {
      return null;
    }
    R response = page.await();
    page = following.apply(response);
    if (page != null) {
      track(page);
    }
    return items.apply(response);
  }
}
