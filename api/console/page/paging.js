// Builds the buttons that lead to other places, and through the pages of a list.
//
// The node only tells where the next page begins. So the way back is remembered in the tab, and a
// reader who came by a link can only return to the first page.

import {html} from './dom.js';
import {addressOf, here, keepList, seenList} from './place.js';

// A button without a place does nothing. It is not disabled, because it would lose the focus.
export function goButton(name, action, content, place) {
  return html(name, {type: 'button', 'data-action': action, 'data-key': action,
                     ...place ? {'data-go': addressOf(place)} : {'aria-disabled': true}}, content);
}

// `choices` are the changes to the present place, or false if the step is not possible.
export const step = (text, choices) => goButton(
    'button', text.split(' ')[0].toLowerCase(), text, choices && {...here(), ...choices});

// The choice `name` of the place says where the page begins, and `next` where the next one does.
// `id` tells this list from others that use the same choice.
export function pageSteps(name, id, next, note) {
  const start = here()[name];
  const starts = seenList(name)?.id === id ? seenList(name).starts : [undefined];
  const index = starts.indexOf(start);
  if (index >= 0 && next && starts[index + 1] !== next) {
    keepList(name, {id, starts: [...starts.slice(0, index + 1), next]});
  }
  return html('p.steps', {'data-key': 'steps'},
      step('First', start !== undefined && {[name]: undefined}),
      step('Previous', index > 0 && {[name]: starts[index - 1]}),
      step('Next', next && {[name]: next}),
      html('span.quiet', index < 0 ? 'A later page' : `Page ${index + 1}`, note && `, ${note}`));
}
