import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { renderHtml } from '../../../src/engine/report/html.ts';
import { assertInert } from '../../helpers/inert-page.ts';
import { enlarged, HOSTILE, hostilePage, samplePage } from '../../helpers/report-samples.ts';
import type { readStrictly } from '../../helpers/strict-markup.ts';

function policyOf(read: ReturnType<typeof readStrictly>): string {
  return (
    read.tags
      .find((tag) => tag.attributes.get('http-equiv') === 'Content-Security-Policy')
      ?.attributes.get('content') ?? ''
  );
}

describe('report: HTML', () => {
  for (const name of ['drill', 'drill-fail', 'drill-could-not-run', 'drill-real'] as const) {
    it(`${name}: one inert file, whose policy allows its own style sheet and nothing else`, () => {
      const html = renderHtml(samplePage(name));
      const policy = policyOf(assertInert(html));
      const css = /<style>([\s\S]*?)<\/style>/.exec(html)?.[1] ?? '';
      const hash = crypto.createHash('sha256').update(css).digest('base64');
      assert.equal(
        policy.replaceAll('&#39;', "'"),
        `default-src 'none'; style-src 'sha256-${hash}'; base-uri 'none'; form-action 'none'`,
      );
      assert.doesNotMatch(css, /url\(|@import|expression|<\//);
    });
  }

  it('every string may be hostile, and stays text', () => {
    const page = hostilePage(samplePage('drill-fail'));
    const read = assertInert(renderHtml(page));
    // Texts are clipped to their place: all begin alike.
    const shown = read.text.split('&lt;/title&gt;').length - 1;
    assert.ok(shown > 150, `${shown} places show the hostile text as text`);
  });

  it('an id cannot leave the footer of the style sheet', () => {
    const css = (id: string): string =>
      /<style>([\s\S]*?)<\/style>/.exec(renderHtml({ ...samplePage('drill'), id }))?.[1] ?? '';
    const footer = /@bottom-left\{content:("(?:[^"\\]|\\[0-9a-f]+ )*");font/.exec(
      css(`x"};} body{display:none} </style>${HOSTILE}`),
    )?.[1];
    assert.ok(footer !== undefined, 'the footer is one CSS string');
    assert.doesNotMatch(footer, /[{};<>]/);
    assert.match(css('2026-03-14-7f21'), /content:"drill 2026-03-14-7f21"/);
  });

  it('shows all parts, in the order of the screens', () => {
    const html = renderHtml(samplePage('drill'));
    const ids = [...html.matchAll(/<section id="([a-z-]+)"/g)].map((found) => found[1]);
    assert.deepEqual(ids, [
      'statement',
      'timeline',
      'objectives',
      'decision',
      'steps',
      'checks',
      'follow-ups',
      'trend',
      'provenance',
      'sign-off',
    ]);
    for (const text of [
      'no service 3.8 s',
      'no redundancy 27.0 s',
      '2nd member killed → first acknowledged write',
      '−0.6 s since the last run',
      'run by',
      'reviewed by (another person)',
      'no compliance claimed',
      '14 of 14 passed',
      'no owner',
      '88 days',
      'carried over from the last drill',
      'open in the last drill, not listed in this one',
    ]) {
      assert.ok(html.includes(text), text);
    }
    for (let step = 1; step <= 13; step += 1)
      assert.ok(html.includes(`id="step-${step}"`), `step ${step} has its link`);
  });

  it('every bar of the picture has its facts as a title, and the table has them again', () => {
    const page = samplePage('drill');
    const html = renderHtml(page);
    for (const lane of page.timeline?.lanes ?? []) {
      for (const span of lane.spans)
        assert.ok(html.includes(`<title>${lane.member}: ${span.state} from `), `${lane.member} ${span.state}`);
    }
    assert.ok(
      html.includes(
        '<td>voter −9.0 s to −1.2 s, down −1.2 s to +3.9 s, learner +3.9 s to +14.5 s, voter +14.5 s to +32.0 s</td>',
      ),
    );
    assert.ok(html.includes('18204 writes acknowledged, 21 failed'));
  });

  it('a failure names what failed and links its step', () => {
    const html = renderHtml(samplePage('drill-fail'));
    assert.match(
      html,
      /<p class="failure">RTO 71 s, over its limit of 60 s: recover apply waited for free space\. <a href="#step-8">Step 8<\/a><\/p>/,
    );
    assert.match(html, /<tr id="step-8" class="missed">/);
    assert.match(html, /12 of 14 passed, 1 not run/);
  });

  it('what could not be measured is said to be that, not to be zero', () => {
    const page = samplePage('drill-could-not-run');
    assert.deepEqual(
      page.tiles.map((tile) => tile.measured),
      ['–', '–', '–', '–'],
    );
    assert.match(renderHtml(page), /<p class="limit">limit 60 s <b>not measured<\/b><\/p>/);
  });

  it('hue and height tell the states apart, and only used ones are in the legend', () => {
    const html = renderHtml(samplePage('drill'));
    const heights = ['leader', 'voter', 'learner', 'down', 'rebuilding'].map((state) => {
      const found = new RegExp(`<rect class="s-${state}"[^>]* height="([0-9]+)"`).exec(html)?.[1];
      assert.ok(found !== undefined, state);
      return found;
    });
    assert.equal(new Set(heights).size, 5, 'on grey paper no two states are alike');
    const legend = /<ul class="legend">(.*?)<\/ul>/s.exec(renderHtml(samplePage('drill-could-not-run')))?.[1] ?? '';
    assert.doesNotMatch(legend, /rebuilding|leader/);
  });

  it('stays small and says what it left out, however large the record', () => {
    const huge = enlarged(samplePage('drill-fail'));
    const html = renderHtml(huge);
    assertInert(html);
    for (const rest of ['2973 more steps', '4974 more checks', '2989 more commands and faults', '3900 more lines'])
      assert.ok(html.includes(`and ${rest}: the record (JSON) holds them all`), rest);
    assert.ok(html.includes('id="step-8"'), 'the step that failed is kept');
    assert.ok(html.includes('n3 with its old data was answered'), 'so is the check that failed');
  });
});
