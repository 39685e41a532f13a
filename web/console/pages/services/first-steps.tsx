// The Services page of a cluster that runs nothing: links to the first step of each recipe. The steps are in the page,
// because a node has no copy of the manual and may have no internet access.

import { linkTo } from '../router.ts';
import { Card, Detail } from '../widgets.tsx';

/** By their pages in the manual: what the recipe does, and the command to run on each node. */
const RECIPES: Readonly<Record<string, readonly [string, string]>> = {
  'recipes/virtual-ip': ['Keep an IP address on a healthy node', 'sudo bramble vip 192.168.1.53'],
  'recipes/failover-service': [
    'Run a service on one node at a time',
    'bramble elect scheduler -- ./scheduler',
  ],
  'recipes/service-discovery': [
    'Register the instances of a service',
    'bramble service register api 10.0.0.11:8080 -- ./api',
  ],
  'recipes/cron-once': ['Run a periodic job on one node', 'bramble once backup --every 1d -- ./backup.sh'],
  'recipes/log-consumer': [
    'Process each record of a log',
    'bramble consume orders --name mailer -- ./send-receipt',
  ],
  'recipes/work-queue': ['Share jobs among nodes', 'bramble work frames --name render -- ./render.sh'],
};

/** `page` is the selected recipe. */
export function FirstSteps({ title, page }: { readonly title: string; readonly page: string | null }) {
  const recipe = Object.entries(RECIPES).find(([name]) => name === page)?.[1];
  return (
    <div class="split even">
      <Card title={title}>
        <p class="prose">Whatever you set up with one of these recipes appears here.</p>
        <ul class="recipes">
          {Object.entries(RECIPES).map(([name, [purpose]]) => (
            <li key={name}>
              <a href={linkTo({ manual: name })}>{purpose}</a>
            </li>
          ))}
        </ul>
      </Card>
      {recipe && (
        <Detail key={page} title={recipe[0]} closeUrl={linkTo({ manual: null })}>
          <p>Run a command like this one on each node:</p>
          <pre class="value">{recipe[1]}</pre>
          <p>
            The manual has the whole recipe in <code>docs/{page}.md</code>.
          </p>
        </Detail>
      )}
    </div>
  );
}
