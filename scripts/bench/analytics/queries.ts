/** Ties are broken by the keys, so that each query has one right answer. */
function topTen(keys: string, measure: string, { where = 'true', others = '' } = {}): string {
  const items = [keys, `${measure} as n`, others].filter(Boolean).join(', ')
  return `select ${items} from page_views where ${where} group by ${keys} order by n desc, ${keys} limit 10`
}

const VIEWS = 'count(*)'
const VISITORS = 'count(distinct visitor)'
const TOTALS = 'sum(reloads) as reloaded, avg(width) as mean_width'
const HOST = `regexp_extract(referrer, '^https?://([^/]+)/', 1)`

/** Four queries of each shape, named `shape/query`. */
export const QUERIES: Record<string, string> = {
  'cheap/count': 'select count(*) as n from page_views where campaign > 0',
  'cheap/totals': `select ${TOTALS}, max(load_ms) as slowest from page_views`,
  'cheap/campaigns': topTen('campaign', VIEWS, { where: 'campaign > 0' }),
  'cheap/days': 'select day, count(*) as n, avg(load_ms) as ms from page_views group by day order by day',

  'selective/pages': topTen('url', VIEWS, { where: 'site = 17 and reloads = 0' }),
  'selective/titles': topTen('title', VIEWS, { where: `site = 40 and day >= date '2026-03-03'` }),
  'selective/paths': topTen('referrer, url', VIEWS, { where: 'site = 58' }),
  'selective/hours': topTen('hour(viewed_at), width', VIEWS, { where: 'site = 83' }),

  'distinct/all': `select ${VISITORS} as n from page_views`,
  'distinct/regions': topTen('region', VISITORS, { others: TOTALS }),
  'distinct/devices': topTen('device', VISITORS),
  'distinct/searches': topTen('search', VISITORS, { where: `search <> ''` }),

  'groups/visitors': topTen('visitor', VIEWS),
  'groups/duplicates': topTen('view_id, address', VIEWS, { others: TOTALS }),
  'groups/pages': topTen('url', VIEWS),
  'groups/searches': topTen('visitor, search', VIEWS),

  'pattern/count': `select count(*) as n from page_views where url like '%museum%'`,
  'pattern/titles': topTen('device', VIEWS, {
    where: `title like '%camera%' and url not like '%/repair/%'`,
    others: 'min(url) as example',
  }),
  'pattern/latest': `select view_id, viewed_at, url from page_views where regexp_matches(url, 'item=[0-9]{6}')
    order by viewed_at desc, view_id limit 10`,
  'pattern/hosts': topTen(HOST, VIEWS, { where: `referrer <> ''`, others: 'avg(load_ms) as ms' }),
}
