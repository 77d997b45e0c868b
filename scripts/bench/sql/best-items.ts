/** The query of the ten items with the most revenue. @param from A table with the columns `item` and `cents`. */
export function bestItems(from: string): string {
  return `select item, count(*) as n, sum(cents)::bigint as cents from ${from} group by 1 order by cents desc, 1 limit 10`
}
