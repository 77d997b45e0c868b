/** Generated page views. Each value is a function of the row's number, so every run has the same table. */

/** Rows are sorted by site, and each site has 1 % of them. */
const SITES = 100
const MONTH_SECONDS = 30 * 86_400
const WORDS =
  `['garden', 'winter', 'recipe', 'ticket', 'camera', 'lessons', 'weather', 'bicycle', 'museum', ` +
  `'repair', 'holiday', 'football', 'kitchen', 'map', 'insurance', 'concert', 'laptop']`

/** A whole number below `count`. The higher the power, the more frequent the small ones. */
function drawn(seed: string, salt: number, count: number, power = 1): string {
  return `floor(${Math.ceil(count)} * pow(hash(${seed} * 64 + ${salt}) % 1000000007 / 1000000007, ${power}))::bigint`
}

function word(number: string): string {
  return `${WORDS}[1 + (${number}) % 17]`
}

/** A SELECT of this many rows. Visitors, pages and searches have a few frequent values and a long tail. */
export function pageViews(rows: number): string {
  const siteRows = Math.ceil(rows / SITES)
  return `
    select (hash(i) >> 1)::bigint as view_id,
      (i // ${siteRows})::int as site,
      timestamp '2026-03-01' + to_seconds(i % ${siteRows} * ${MONTH_SECONDS} // ${siteRows}) as viewed_at,
      viewed_at::date as day,
      (hash(-person) >> 1)::bigint as visitor,
      (hash(person * 2 + i % 2) >> 33)::int as address,
      ${drawn('person', 1, 3_000, 4)}::int as region,
      'model ' || ${drawn('person', 2, 150, 5)} as device,
      (320 + 40 * ${drawn('person', 3, 50)})::smallint as width,
      'https://www.host' || page % 5003 || '.example/' || ${word('page')} || '/' || ${word('page // 17')}
        || '?item=' || hex(hash(page) >> (page % 32)::ubigint) as url,
      concat_ws(' ', 'All about', ${word('page')}, 'and', ${word('page // 289')}, 'in part', page // 3) as title,
      if(${drawn('i', 4, 10)} < 3, '',
        'https://ref' || source % 20011 || '.example/' || ${word('source')} || '/' || source) as referrer,
      if(${drawn('i', 5, 100)} < 85, '', concat_ws(' ', ${word('phrase')}, ${word('phrase // 17')}, phrase // 289)) as search,
      if(${drawn('i', 6, 100)} < 97, 0, 1 + ${drawn('i', 7, 20, 2)})::smallint as campaign,
      (${drawn('i', 8, 10)} = 0)::smallint as reloads,
      ${drawn('i', 9, 5_000, 3)}::int as load_ms
    from (
      select i, ${drawn('i', 10, rows / 5, 2)} as person, ${drawn('i', 11, rows / 3, 4)} as page,
        ${drawn('i', 12, rows / 4, 3)} as source, ${drawn('i', 13, rows / 8, 3)} as phrase
      from range(${rows}) numbers(i))`
}
