// The default theme, with a component that draws `mermaid` blocks as GitHub does.

import mermaidUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url';
import { useData } from 'vitepress';
import DefaultTheme from 'vitepress/theme';
import { h, onMounted, ref, watch } from 'vue';
import './style.css';

/** Narrow columns keep the labels legible on a phone. */
const SEQUENCE = { mirrorActors: false, width: 90, height: 40, actorMargin: 20, diagramMarginX: 10 };

let loading;
let diagramCount = 0;

/** Mermaid is larger than all other scripts of the site, so only a page with a diagram loads it. */
function loadMermaid() {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(
      Object.assign(document.createElement('script'), { src: mermaidUrl, onload, onerror }),
    );
  });
  return loading.then(() => globalThis.mermaid);
}

const MermaidDiagram = {
  props: ['source'],
  setup(props) {
    const { isDark } = useData();
    const svg = ref('');
    async function draw() {
      const mermaid = await loadMermaid();
      mermaid.initialize({
        startOnLoad: false,
        theme: isDark.value ? 'dark' : 'default',
        sequence: SEQUENCE,
      });
      diagramCount += 1;
      svg.value = (await mermaid.render(`diagram-${diagramCount}`, props.source)).svg;
    }
    onMounted(draw);
    watch(isDark, draw);
    return () => h('figure', { class: 'diagram', innerHTML: svg.value });
  },
};

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => app.component('MermaidDiagram', MermaidDiagram),
};
