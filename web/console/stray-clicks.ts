// The first click of a double click may put another button under the pointer, such as a dialog's confirmation. The user
// has not seen that button, so the second click must not press it. Nor must it submit a form again.

const DOUBLE_CLICK_MS = 500;
const DOUBLE_CLICK_PIXELS = 6;

/** A touch screen does not count its taps in `detail`. */
const isRepeated = (first: MouseEvent, second: MouseEvent): boolean =>
  second.detail > 1 ||
  (second.timeStamp - first.timeStamp < DOUBLE_CLICK_MS &&
    Math.hypot(second.clientX - first.clientX, second.clientY - first.clientY) < DOUBLE_CLICK_PIXELS);

export function ignoreStrayClicks(): void {
  let last: { readonly event: MouseEvent; readonly button: HTMLButtonElement | null } | null = null;
  const onClick = (event: MouseEvent): void => {
    // The keyboard presses only the button that has the focus.
    if (event.detail === 0) return;
    const button = (event.target as Element).closest('button');
    const isOther = button !== null && (button !== last?.button || button.type === 'submit');
    if (isOther && last !== null && isRepeated(last.event, event)) {
      event.preventDefault();
      event.stopPropagation();
    } else last = { event, button };
  };
  addEventListener('click', onClick, { capture: true });
}
