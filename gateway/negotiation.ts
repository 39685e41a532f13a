/** Content negotiation by the `Accept` header (RFC 9110, section 12.5.1). */

import type { Form } from './route-spec.ts';

interface Range {
  readonly type: string;
  readonly quality: number;
  readonly place: number;
}

function rangesOf(header: string): Range[] {
  return header.split(',').map((part, place) => {
    const [type = '', ...options] = part.split(';').map((one) => one.trim().toLowerCase());
    const quality = options.find((one) => one.startsWith('q='))?.slice(2) ?? '1';
    return { type, quality: Number(quality), place };
  });
}

/**
 * Returns null if no form is acceptable. A form has the quality of the most specific range that matches it. Among forms
 * of equal quality, the one whose range comes first in the header wins.
 */
export function negotiate(forms: readonly Form[], accept: string | undefined): Form | null {
  const ranges = rangesOf(accept || '*/*');
  const rated = forms.flatMap((form) => {
    const matches = [form.type, `${form.type.split('/')[0]}/*`, '*/*'];
    const [range] = matches.flatMap((match) => ranges.filter(({ type }) => type === match));
    if (range === undefined || !(range.quality > 0)) return [];
    return [{ form, quality: range.quality, place: form.losesTies ? ranges.length : range.place }];
  });
  rated.sort((left, right) => right.quality - left.quality || left.place - right.place);
  return rated[0]?.form ?? null;
}

/** The `Content-Type` of a form. Clients read text without a charset as Latin-1. */
export const contentTypeOf = ({ type }: Pick<Form, 'type'>): string =>
  type.startsWith('text/') ? `${type}; charset=utf-8` : type;
