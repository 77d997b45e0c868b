import { expect, test } from 'vitest'
import { useShop } from '../../../support/postgres/dialect/shop.ts'
import { isClose } from '../../../support/postgres/dialect/twins.ts'
import { runs } from '../../../support/seeds.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const { twins, run } = useShop()

/** By type. `#int` stands for an expression of that type. */
const GRAMMAR: Record<string, string> = {
  int: `qty; customer; id; 3; -2; #int + #int; #int * #int; #int / nullif(#int, 0); #int % 4; length(#text); #decimal::int; #date - #date;
    strpos(#text, 'a'); cardinality(string_to_array(#text, 'a')); (select count(*)::int from customers c where c.id < customer)`,
  decimal: `price; fee; 0.07; #decimal - #decimal; #decimal * #int; round(#decimal / nullif(#decimal, 0), 2); round(#float::numeric, 2);
    floor(#decimal / 0.5); abs(#decimal); extract(week from #date); #decimal % 3`,
  float: `weight; #int::float8; #float + #float; #float / 4; round(#float); date_part('dow', #date)`,
  text: `status; 'a_b'::text; upper(#text); #text || #int; substr(#text, #int); to_char(#date, 'YYYY-Mon'); split_part(#text, '_', 1);
    regexp_replace(#text, '[aeiou]', '-', 'g'); json_build_object('k', #text) ->> 'k'; concat(#bool, #date); (array[#text, #text])[#int]`,
  date: `day; date '2026-01-31'; #date + #int % 100; date_trunc('month', #date)::date; (#date + interval '1 month')::date`,
  bool: String.raw`qty > 0; #int < #decimal; #text like '%\_%'; #text ~* '^p'; #date >= #date; not #bool; #bool or #bool; #float is null;
    #int in (1, 3, null); #int in (select id from customers); #text is distinct from #text`,
}
const FOR_ALL_TYPES = [
  'coalesce(#same, #same)',
  'case when #bool then #same else #same end',
  'least(#same, #same)',
]

const QUERIES = [
  'select id, #int, #decimal, #text from orders where #bool order by id',
  'select id, #float, #date, #bool from orders order by #decimal desc, id limit 9',
  'select #text, sum(#int), round(avg(#decimal), 2), count(distinct #date) from orders group by 1 order by 1',
  `select #decimal, string_agg(#text, ',' order by id), max(#int) filter (where #bool) from orders group by 1 order by 1 desc`,
  'select id, sum(#decimal) over (partition by #bool order by id), rank() over (order by #text) from orders order by id',
  'select region, sum(x), array_agg(k order by k) from customers left join (select #int as k, #decimal as x from orders) o on k = id group by 1 order by 1',
  'select #int, #date from orders union select #decimal, #date from orders order by 1, 2',
]

function expand(template: string, dice: Dice, depth: number): string {
  return template.replaceAll(/#(\w+)/g, (_, type: string) => {
    const forms = [
      ...GRAMMAR[type]!.split(/;\s+/),
      ...FOR_ALL_TYPES.map(each => each.replaceAll('same', type)),
    ]
    return `(${expand(dice.one(...forms.filter(each => depth > 0 || !each.includes('#'))), dice, depth - 1)})`
  })
}

test.for(Array.from({ length: runs(35, 700) }, (_, seed) => seed))(
  "random query %i has PostgreSQL's answer",
  async seed => {
    const dice = new Dice(seed)
    // A bare number as a key would be a position.
    const sql = expand(QUERIES[seed % QUERIES.length]!, dice, 3).replaceAll('(0.07)', '(0.07 + 0)')
    // The planner does not divide a GROUP BY whose key is a correlated subquery.
    if (sql.includes('c.id < customer') && sql.includes('group by'))
      allowFallback('do not stand on their own')
    const expected = await twins.expected(sql)
    const actual = await run(sql, dice.one({}, ...Object.values(WAYS)))
    if (!Array.isArray(expected) || !Array.isArray(actual))
      return expect(actual, sql).toMatchObject({
        sqlstate: Reflect.get(expected, 'sqlstate'),
        ...(Array.isArray(expected) && { message: '' }),
      })
    const adjusted = actual.map((row, at) =>
      row.map((cell, column) =>
        isClose(cell, expected[at]?.[column] ?? null) ? expected[at]?.[column] : cell,
      ),
    )
    expect(adjusted, sql).toEqual(expected)
  },
)
