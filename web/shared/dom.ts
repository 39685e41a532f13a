// Minimal DOM helpers for the animated pages. They never insert markup, because lock and server names may contain any
// characters.

type Attributes = Readonly<Record<string, string | number | boolean | null>>;
type Child = Node | string;

/** Removes an attribute whose value is false or null. An attribute whose value is true is set without a value. */
export function setAttributes(element: Element, attributes: Attributes): void {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === false || value === null) {
      if (element.hasAttribute(name)) element.removeAttribute(name);
      continue;
    }
    const text = value === true ? '' : String(value);
    if (element.getAttribute(name) !== text) element.setAttribute(name, text);
  }
}

export function html<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  attributes: Attributes = {},
  ...children: Child[]
): HTMLElementTagNameMap[Name] {
  const element = document.createElement(name);
  setAttributes(element, attributes);
  element.append(...children);
  return element;
}

export function svg<Name extends keyof SVGElementTagNameMap>(
  name: Name,
  attributes: Attributes = {},
  ...children: Child[]
): SVGElementTagNameMap[Name] {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  setAttributes(element, attributes);
  element.append(...children);
  return element;
}

export function byId<ElementType extends HTMLElement = HTMLElement>(id: string): ElementType {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the page has no #${id}`);
  return element as ElementType;
}

/** Updates the DOM only if the text differs, because a screen reader announces every change. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/** Whether the user pressed this letter without modifiers and outside an input field. */
export function isShortcut(event: KeyboardEvent, letter: string): boolean {
  const { target, key } = event;
  const isTyping =
    target instanceof HTMLSelectElement || (target instanceof HTMLInputElement && target.type === 'password');
  // The shortcuts belong to the Cluster page.
  if ((document.body.dataset.page ?? 'cluster') !== 'cluster') return false;
  return (
    key.toLowerCase() === letter &&
    !isTyping &&
    !event.ctrlKey &&
    !event.metaKey &&
    !event.altKey &&
    !event.repeat
  );
}

/**
 * Maintains one child of `parent` per item, in order. An element is reused while its key exists, so keyboard focus and
 * pointer targets survive an update.
 */
export function keyedList<Item, ItemElement extends Element>(
  parent: Element,
  key: (item: Item) => string,
  create: (item: Item) => ItemElement,
  update: (element: ItemElement, item: Item) => void,
): (items: readonly Item[]) => void {
  const elements = new Map<string, ItemElement>();
  return (items) => {
    const currentKeys = new Set(items.map(key));
    for (const [name, element] of elements) {
      if (currentKeys.has(name)) continue;
      element.remove();
      elements.delete(name);
    }
    for (const [index, item] of items.entries()) {
      const name = key(item);
      let element = elements.get(name);
      if (element === undefined) {
        element = create(item);
        elements.set(name, element);
      }
      if (parent.children[index] !== element) parent.insertBefore(element, parent.children[index] ?? null);
      update(element, item);
    }
  };
}
