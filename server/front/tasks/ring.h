// An intrusive list. Its items hold their own links, so that a wait needs no allocation.
//
// An item leaves the list when its link is destroyed, and all leave when the list is. Nothing here
// is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_RING_H_
#define RASPUTIN_SERVER_FRONT_TASKS_RING_H_

#include <glog/logging.h>

namespace rasputin::server {

template <typename Item>
class Ring {
 public:
  class Link {
   public:
    explicit Link(Item* item) : item_(item) {}
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;
    ~Link() { Leave(); }

    void Leave() {
      previous_->next_ = next_;
      next_->previous_ = previous_;
      previous_ = next_ = this;
    }

   private:
    friend class Ring;

    Item* const item_;
    Link* previous_ = this;
    Link* next_ = this;
  };

  ~Ring() {
    while (front() != nullptr) ends_.next_->Leave();
  }

  // Returns null if the list is empty.
  Item* front() const { return ends_.next_->item_; }
  void PushFront(Link* link) { InsertBehind(&ends_, link); }
  void PushBack(Link* link) { InsertBehind(ends_.previous_, link); }

 private:
  static void InsertBehind(Link* previous, Link* link) {
    CHECK(link->next_ == link) << "a link is in one list at a time";
    link->previous_ = previous;
    link->next_ = previous->next_;
    link->next_->previous_ = previous->next_ = link;
  }

  Link ends_{nullptr};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_RING_H_
