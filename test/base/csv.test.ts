import test from 'ava';
import { csvHeader, csvLine } from '#core/base/csv.ts';

test('a formula stays text in a spreadsheet, and a number stays a number', (t) => {
  for (const [data, cell] of Object.entries({
    '=1+1': "'=1+1",
    '@SUM(A1)': "'@SUM(A1)",
    '-2+3': "'-2+3",
    ' =1': "' =1",
    '\t5x': `"'\t5x"`,
    '-3.5\n': '-3.5',
    '+1e-3\r\n': '+1e-3',
    'a;=1': '"a;=1"',
    'say "hi",\nthen go': '"say ""hi"",\nthen go"',
  }))
    t.is(csvLine({ offset: 7, data, time: 'T' }), `T,7,${cell}\n`);
  const binary = { log: '-a', offset: 0, data: '/w==', encoding: 'base64' } as const;
  t.is(csvHeader(true) + csvLine(binary, true), "time,log,offset,text\n,'-a,0,base64:/w==\n");
});
