// Form fields that show all of their options at once, as chips.

import { html } from '../../shared/dom.ts';

export interface Option<Value> {
  readonly value: Value;
  readonly label: string;
}

/** One chip per server. The checked servers form one side of a partition. */
export function sideSelector(
  ids: readonly string[],
  oneSide: readonly string[],
  onChange: (oneSide: readonly string[]) => void,
): HTMLFieldSetElement {
  const chips = html('div', { class: 'chips' });
  for (const id of ids) {
    const input = html('input', {
      type: 'checkbox',
      name: 'side',
      value: id,
      checked: oneSide.includes(id),
    });
    chips.append(html('label', {}, input, html('span', {}, id)));
  }
  chips.addEventListener('change', () => {
    const checked = chips.querySelectorAll<HTMLInputElement>('input:checked');
    onChange([...checked].map(({ value }) => value));
  });
  return html('fieldset', {}, html('legend', {}, 'One side'), chips);
}

/** A group of radio buttons, navigable with the arrow keys. */
export function radioGroup<Value extends string | number>(
  name: string,
  legend: string,
  options: readonly Option<Value>[],
  selection: Value,
  onChange: (value: Value) => void,
): HTMLFieldSetElement {
  const chips = html('div', { class: 'chips' });
  for (const { value, label } of options) {
    const input = html('input', { type: 'radio', name, value, checked: value === selection });
    input.addEventListener('change', () => onChange(value));
    chips.append(html('label', {}, input, html('span', {}, label)));
  }
  return html('fieldset', {}, html('legend', {}, legend), chips);
}
