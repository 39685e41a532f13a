/** Helpers that build Markdown which renders the same on GitHub, on GitLab and on the documentation site. */

/** Escapes HTML and emphasis outside code spans, since help texts and comments are not written as Markdown. */
export function escapeProse(text: string): string {
  return text.replace(
    /(`[^`]*`)|[<*]|(?<![\w-])--[a-z][a-z-]*|https?:\/\/[^\s,;)]*[^\s,;.)]/g,
    (match, span) => {
      if (span !== undefined) return match;
      return match.length === 1 ? `\\${match}` : code(match);
    },
  );
}

export function code(text: string): string {
  return text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``;
}

export function sentence(text: string): string {
  return text.replace(/^(?!bramble |sudo )[a-z]/, (letter) => letter.toUpperCase()).replace(/[^.]$/, '$&.');
}

export function codeBlock(language: string, text: string): string {
  return `\`\`\`${language}\n${text.trimEnd()}\n\`\`\``;
}

/** Returns '' for no rows. Columns without content are left out. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const nonEmptyColumns = head.flatMap((_, column) =>
    rows.some((row) => row[column] !== '') ? [column] : [],
  );
  const cell = (text = ''): string => text.replace(/\s+/g, ' ').replaceAll('|', '\\|');
  const line = (row: readonly string[]): string =>
    `| ${nonEmptyColumns.map((column) => cell(row[column])).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(nonEmptyColumns.length)}`, ...rows.map(line)].join('\n');
}

/** Joins the blocks that are not empty. */
export function blocks(...parts: readonly (string | readonly string[])[]): string {
  return parts
    .flat()
    .filter((part) => part !== '')
    .join('\n\n');
}

/** The anchor of a heading, as GitHub and GitLab derive it. */
export function slug(heading: string): string {
  return heading
    .trim()
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}
