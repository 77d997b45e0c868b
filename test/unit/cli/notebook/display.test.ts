import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { bundleOf } from '../../../../src/cli/notebook/display/bundle.ts'
import { html } from '../../../../src/cli/notebook/display/markup.ts'
import { plot } from '../../../../src/cli/notebook/display/plot.ts'

const shown = value => bundleOf(value, new AbortController().signal)
const vega = (...given) => shown(plot(...given))['application/vnd.vegalite.v5+json']
const svg = (...given) => shown(plot(...given))['image/svg+xml']
const many = (length, make) => Array.from({ length }, (_, i) => make(i))

describe('tables', () => {
  test('have the columns of all rows, with numbers right-aligned', () => {
    const bundle = shown([
      { name: 'a', count: 10n },
      { name: null, count: 2, day: new Date(0) },
    ])
    expect(bundle['text/plain']).toBe('name  count  day\na        10\nnull      2  1970-01-01')
    expect(bundle['text/html']).toContain('<td style="text-align:right">10</td>')
  })

  test('report how many rows and columns they omit', () => {
    const row = Object.fromEntries(many(23, i => [`c${i}`, 'x'.repeat(300)]))
    const page = shown(many(51, () => row))['text/html']
    expect(page.match(/>x{200}…</g)).toHaveLength(50 * 20)
    expect(page).toMatch(/1 more row<.*3 more columns/)
  })

  test.each([[[]], [[{}]], [[{ a: 1 }, 2]], [new Array(3)], [[new Map()]]])(
    'are not used to display %j',
    value => {
      expect(Object.keys(shown(value))).toEqual(['text/plain'])
    },
  )
})

test('null and the text "null" get a colour each', () => {
  const rows = [null, 'null'].map(key => ({ x: 1, y: 2, key }))
  expect(svg(rows, { color: 'key' }).match(/>[^<>]*null[^<>]*<\/text>/g)).toHaveLength(2)
})

test('an axis of whole numbers has no ticks between them', () => {
  const page = svg([2021, 2022, 2023].map(year => ({ year, n: 100 * year })))
  expect(page.match(/(?<=>)202\d[.\d]*(?=<\/text>)/g)).toEqual(['2021', '2022', '2023'])
})

test('user text is escaped in tables, charts and templates', () => {
  const text = '<q a="&">'
  const rows = [{ [text]: text, y: 1 }]
  const pages = [
    shown(rows)['text/html'],
    svg(rows, { x: text, color: text, title: text }),
    html`${[html`<b>${text}</b>`]}`.text,
  ]
  for (const page of pages) {
    expect(page).not.toContain('<q')
    expect(page).toContain('&#60;q a=&#34;&#38;&#34;&#62;')
  }
  expect(pages[2]).toMatch(/^<b>/)
})

test('images are detected by their magic bytes', () => {
  expect(shown(Buffer.from('iVBORw0KGgoA', 'base64'))['image/png']).toBe('iVBORw0KGgoA')
  expect(shown(Uint8Array.of(255, 216, 255))['image/jpeg']).toBe('/9j/')
  expect(shown(Uint8Array.of(137, 80))).toEqual({ 'text/plain': 'Uint8Array(2) [ 137, 80 ]' })
})

test('an object can define its own display with Jupyter.display', async () => {
  const saying = bundle => ({ [Symbol.for('Jupyter.display')]: async () => bundle })
  expect(await shown(saying({ 'text/markdown': '# a' }))).toEqual({ 'text/markdown': '# a' })
  await expect(shown(saying('# a'))).rejects.toThrow('by MIME type')
})

describe('plot', () => {
  test('draws pairs as bars with heights proportional to their values', () => {
    const picture = svg(Object.entries({ a: 10n, b: 5n }), { height: 100 })
    expect([...picture.matchAll(/height="(\d+)"><\/rect/g)].map(([, height]) => height)).toEqual([
      '100',
      '50',
    ])
  })

  test('draws a bar for each bucket of a histogram', () => {
    const histogram = [[1, 20.8, 40.6, 60.400000000000006, 80.2, 100], many(5, () => 20)]
    expect(svg(histogram, { height: 100 }).match(/height="100"><\/rect/g)).toHaveLength(5)
    expect(vega(histogram).data.values[2]).toMatchObject({ x: '40.6 – 60.4', y: 20 })
  })

  // prettier-ignore
  test.each([
    [[[1e9, 1e9 + 1, 1e9 + 2], [0, 3]], ['1000000000 – 1000000001', '1000000001 – 1000000002']],
    [[[-Infinity, 1 / 3, 1, Infinity], [1, 2, 3]], ['-Infinity – 0.333', '0.333 – 1', '1 – Infinity']],
    [[[7, 7], [4]], ['7 – 7']],
    [[['a', 'm', 'z'], [1, 2]], ['a – m', 'm – z']],
    [[[1, 2], [3, 4]], [1, 3]],
  ])('labels %j with %j', (data, labels) => {
    expect(vega(data).data.values.map(({ x }) => x)).toEqual(labels)
  })

  test('makes a series of each column, and omits null and NaN values', () => {
    const rows = [
      { day: new Date(5), 'a.b': 1, c: null },
      { day: new Date(6), 'a.b': NaN, c: 2 },
    ]
    const { data, encoding } = vega(rows, { y: ['a.b', 'c'] })
    expect(data.values).toEqual([
      { x: 5, y: 1, series: 'a.b' },
      { x: 6, y: 2, series: 'c' },
    ])
    expect(encoding.x.type).toBe('temporal')
  })

  test('spaces powers of ten evenly on a logarithmic axis', () => {
    expect(
      svg(
        many(3, i => [10 ** i, i]),
        { log: 'x', width: 200 },
      ).match(/(?<=cx=")\d+/g),
    ).toEqual(['0', '100', '200'])
  })

  test('keeps all points between the axes', async () => {
    const number = fc.float({ noNaN: true, noDefaultInfinity: true })
    const date = fc.date({ min: new Date(0), max: new Date(4e12), noInvalidDate: true })
    const rows = fc.oneof(
      ...[number, date, fc.string()].map(x => fc.array(fc.tuple(x, number), { minLength: 1 })),
    )
    const property = fc.property(rows, given => {
      const places = svg(given, { mark: 'point', width: 100, height: 100 }).match(/(?<= c[xy]=")[^"]+/g)
      expect(places.filter(place => place >= 0 && place <= 100)).toHaveLength(2 * given.length)
    })
    await fc.assert(property, { seed: 1 })
  })

  test.each([
    ['await dataset.collect()', Promise.resolve([]), {}],
    ['there are no rows', [], {}],
    ['aggregate or sample first', many(5_001, i => [i, i]), {}],
    ['rows are objects or pairs', [1, 2], {}],
    ['no column yaer; they have year, n', [{ year: 1, n: 2 }], { x: 'yaer' }],
    ["column n has '2' in row 1", [{ year: 1, n: '2' }], {}],
    ['needs numbers above 0', [[1, 0]], { log: 'y' }],
    ['colour', [[1, 2]], { colour: 0 }],
    ['these rows need 21', many(21, i => [i, i, i]), { color: 2 }],
  ])('rejects invalid input with "%s"', (message, rows, options) => {
    expect(() => plot(rows, options)).toThrow(message)
  })
})
