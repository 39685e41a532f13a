// The frame around the Services, Keys, Logs, Locks and Nodes pages.

import { render } from 'preact';
import { byId, setAttributes } from '../../shared/dom.ts';
import { OtherConsoles, shownSummary } from '../panels/headline.tsx';
import { Dated } from './dated.tsx';
import { KeysPage } from './keys/keys.tsx';
import { LocksPage } from './locks/locks.tsx';
import { LogsPage } from './logs/logs.tsx';
import { NodesPage } from './nodes/nodes.tsx';
import { currentRoute, type Route, startRouter } from './router.ts';
import { Attention } from './services/attention.tsx';
import { ServicesPage } from './services/services.tsx';
import { Account, SignIn, useSession } from './sign-in.tsx';
import { useCell } from './state.ts';

const TITLES = { services: 'Services', keys: 'Keys', logs: 'Logs', locks: 'Locks', nodes: 'Nodes' } as const;

function Health() {
  const { tone = '', headline = '', details = '', hasLeader, otherConsoles } = useCell(shownSummary) ?? {};
  return (
    <p class={`health ${tone}${hasLeader ? ' led' : ''}`}>
      <strong>{headline}</strong> {details} <OtherConsoles consoles={otherConsoles} />
    </p>
  );
}

function Page({ page, parameters }: Route & { readonly page: keyof typeof TITLES }) {
  const session = useSession();
  const scope = session.type === 'signed-in' ? session.scope : null;
  const content = () => {
    if (page === 'nodes') return <NodesPage />;
    if (page === 'services') return <ServicesPage session={session} parameters={parameters} />;
    if (page === 'locks') return <LocksPage session={session} parameters={parameters} />;
    if (scope === null)
      return <SignIn session={session} subject={page === 'keys' ? 'Keys and values' : 'Logs and records'} />;
    return page === 'keys' ? (
      <KeysPage scope={scope} parameters={parameters} />
    ) : (
      <LogsPage scope={scope} parameters={parameters} />
    );
  };
  return (
    <>
      <div class="page-title">
        <h2>{TITLES[page]}</h2>
        <Health />
        {scope !== null && page !== 'nodes' && <Account scope={scope} />}
      </div>
      <Dated key={page}>{content()}</Dated>
    </>
  );
}

/** `onChange` is called after each navigation. */
export function startPages(onChange: () => void): void {
  currentRoute.subscribe(() => {
    const { page, parameters } = currentRoute.value;
    document.body.dataset.page = page;
    byId('main').hidden = page !== 'cluster';
    byId('page').hidden = page === 'cluster';
    for (const link of document.querySelectorAll<HTMLElement>('nav [data-page]'))
      setAttributes(link, { 'aria-current': link.dataset.page === page ? 'page' : null });
    render(page === 'cluster' ? null : <Page page={page} parameters={parameters} />, byId('page'));
    onChange();
  });
  startRouter();
  render(<Attention />, byId('attention'));
}
