/** Content negotiation by the `Accept` header (RFC 9110, section 12.5.1). */

import type { Form } from './route-spec.ts';

interface Range {
  readonly type: string;
  readonly quality: number;
  readonly position: number;
}

function parseAccept(header: string): Range[] {
  return header.split(',').map((part, position) => {
    const [type = '', ...options] = part.split(';').map((item) => item.trim().toLowerCase());
    const quality = options.find((item) => item.startsWith('q='))?.slice(2) ?? '1';
    return { type, quality: Number(quality), position };
  });
}

/** The last result for each route's forms. A client sends the same header with every request. */
const lastResults = new WeakMap<readonly Form[], { accept: string | undefined; form: Form | null }>();

/**
 * Returns null if no form is acceptable. A form has the quality of the most specific range that matches it. Among forms
 * of equal quality, the one whose range comes first in the header wins.
 */
export function negotiate(forms: readonly Form[], accept: string | undefined): Form | null {
  const last = lastResults.get(forms);
  if (last !== undefined && last.accept === accept) return last.form;
  const form = bestForm(forms, parseAccept(accept || '*/*'));
  lastResults.set(forms, { accept, form });
  return form;
}

function bestForm(forms: readonly Form[], ranges: readonly Range[]): Form | null {
  const rated = forms.flatMap((form) => {
    const matches = [form.type, `${form.type.split('/')[0]}/*`, '*/*'];
    const [range] = matches.flatMap((match) => ranges.filter(({ type }) => type === match));
    if (range === undefined || !(range.quality > 0)) return [];
    return [{ form, quality: range.quality, position: form.losesTies ? ranges.length : range.position }];
  });
  rated.sort((left, right) => right.quality - left.quality || left.position - right.position);
  return rated[0]?.form ?? null;
}

/** The `Content-Type` of a form. Clients read text without a charset as Latin-1. */
export const contentTypeOf = ({ type }: Pick<Form, 'type'>): string =>
  type.startsWith('text/') ? `${type}; charset=utf-8` : type;
