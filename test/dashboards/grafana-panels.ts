// Runs in the browser. Draws each panel's frame, and the tiles and tables, with the components of `@grafana/ui`.

import { type grafanaFrames, type Library, replaceVariables } from './grafana-frames.ts';
import type { PanelData } from './prometheus.ts';

export interface PlacedPanel {
  readonly data: PanelData;
  readonly box: {
    readonly left: number;
    readonly top: number;
    readonly width: number;
    readonly height: number;
  };
  /** The content as HTML, for a panel that the library cannot draw. */
  readonly drawing: string | null;
}

interface Libraries extends Readonly<Record<'react' | 'grafana' | 'ui' | 'unstable', Library>> {
  readonly frames: ReturnType<typeof grafanaFrames>;
}

/** Resolves to a React element with all panels. */
export async function panelsElement(libraries: Libraries, panels: readonly PlacedPanel[]): Promise<unknown> {
  const { react, grafana, ui, unstable, frames } = libraries;
  const element = react.createElement;
  const { theme, fieldConfigOf, configured, table } = frames;

  function tiles({ panel, series }: PanelData, width: number, height: number): unknown {
    // Grafana migrates the options of a panel that names no plugin version.
    const { reduceOptions, ...options } = ui.sharedSingleStatMigrationHandler(panel);
    const data = series.map(({ name, points }) => {
      const values = points.map(([, value]) => value);
      return configured(panel, [
        { name: 'Value', type: 'number', config: { displayNameFromDS: name }, values },
      ]);
    });
    const fieldConfig = fieldConfigOf(panel);
    const shown = grafana.getFieldDisplayValues({
      data,
      reduceOptions,
      fieldConfig,
      theme,
      replaceVariables,
    });
    const size = { width: width / shown.length, height, count: shown.length };
    const values = shown.map(({ display }: Library) =>
      element(ui.BigValue, { ...options, ...size, theme, value: display }),
    );
    return element('div', { style: { display: 'flex' } }, ...values);
  }

  async function framed({ data, box, drawing }: PlacedPanel): Promise<unknown> {
    const { type, title, description, options } = data.panel;
    const frame = drawing === null && type === 'table' ? await table(data) : null;
    if (frame !== null) grafana.cacheFieldDisplayNames([frame]);
    const content = (width: number, height: number): unknown => {
      if (drawing !== null) return element('div', { dangerouslySetInnerHTML: { __html: drawing } });
      if (frame === null) return tiles(data, width, height);
      const grid = element(unstable.TableNG, {
        ...options,
        noHeader: options?.showHeader === false,
        data: frame,
        width,
        height,
      });
      return element('div', { style: { width, height } }, grid);
    };
    const { width, height } = box;
    const padding = drawing === null ? 'none' : 'md';
    const chrome = { title, description, menu: element('div'), width, height, padding };
    return element(
      'div',
      { style: { position: 'absolute', ...box } },
      element(ui.PanelChrome, chrome, content),
    );
  }

  const all = await Promise.all(panels.map(framed));
  return element(grafana.ThemeContext.Provider, { value: theme }, element(ui.GlobalStyles), ...all);
}
