// Progressive enhancement: shows new posts live and times in the reader's time zone. The site also works without it.

const list = document.querySelector('[data-live]');
let source = null;

function showTimes(root) {
  for (const time of root.querySelectorAll('time'))
    time.textContent = new Date(time.dateTime).toLocaleString([], {
      dateStyle: 'medium',
      timeStyle: 'short',
    });
}

function listen() {
  source = new EventSource(`${list.dataset.live}&from=${list.dataset.from}`);
  source.onmessage = ({ data, lastEventId }) => {
    list.querySelector('.empty')?.remove();
    list.insertAdjacentHTML('afterbegin', data);
    list.firstElementChild.classList.add('new');
    list.dataset.from = lastEventId;
    showTimes(list.firstElementChild);
  };
  source.onerror = () => {
    // EventSource reconnects automatically after a lost connection, but not after an HTTP error.
    if (source.readyState === EventSource.CLOSED) setTimeout(follow, 2_000);
  };
}

/** Browsers limit connections per site, so a hidden page closes its stream. */
function follow() {
  source?.close();
  if (!document.hidden) listen();
}

showTimes(document);
if (list !== null) {
  follow();
  document.addEventListener('visibilitychange', follow);
}
