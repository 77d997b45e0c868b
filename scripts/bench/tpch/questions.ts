/**
 * The 22 questions of TPC-H, in our own SQL, which DuckDB, Spark and PostgreSQL read. Each ORDER BY is total, so that answers
 * can be compared row by row. Times of these queries are not TPC-H results.
 */
export interface Question {
  number: number
  about: string
  sql: string
}

const PAID = 'l_extendedprice * (1 - l_discount)'
const DIALLING_CODES = `substring(c_phone, 1, 2) in ('13', '17', '18', '23', '29', '30', '31')`

function during(column: string, first: string, last: string): string {
  return `${column} between date '${first}' and date '${last}'`
}

/** @param scale The share that counts as much in question 11 shrinks with it. */
export function questions(scale: number): Question[] {
  const texts = {
    'totals of what has shipped': `
      select l_returnflag, l_linestatus, count(*) as items, sum(l_quantity) as units, sum(l_extendedprice) as listed,
        sum(${PAID}) as paid, sum(${PAID} * (1 + l_tax)) as taxed,
        avg(l_quantity) as mean_units, avg(l_extendedprice) as mean_listed, avg(l_discount) as mean_discount
      from lineitem where l_shipdate <= date '1998-09-02'
      group by 1, 2 order by 1, 2`,
    'the cheapest supplier of each part': `
      select s_acctbal, n_name, s_name, p_partkey, p_mfgr, s_address, s_phone, s_comment
      from part join partsupp on ps_partkey = p_partkey join supplier on s_suppkey = ps_suppkey
        join nation on n_nationkey = s_nationkey join region on r_regionkey = n_regionkey
      where r_name = 'EUROPE' and p_size = 15 and p_type like '%BRASS' and ps_supplycost = (
        select min(ps_supplycost)
        from partsupp join supplier on s_suppkey = ps_suppkey
          join nation on n_nationkey = s_nationkey join region on r_regionkey = n_regionkey
        where r_name = 'EUROPE' and ps_partkey = p_partkey)
      order by 1 desc, 2, 3, 4 limit 100`,
    'the dearest orders that wait': `
      select l_orderkey, o_orderdate, o_shippriority, sum(${PAID}) as waiting
      from lineitem join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
      where o_orderdate < date '1995-03-15' and l_shipdate > date '1995-03-15' and c_mktsegment = 'BUILDING'
      group by 1, 2, 3 order by waiting desc, 2, 1 limit 10`,
    'late orders by priority': `
      select o_orderpriority, count(*) as late
      from orders
      where ${during('o_orderdate', '1993-07-01', '1993-09-30')}
        and exists (select 1 from lineitem where l_receiptdate > l_commitdate and l_orderkey = o_orderkey)
      group by 1 order by 1`,
    'trade within each nation': `
      select n_name, sum(${PAID}) as paid
      from lineitem join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
        join supplier on s_suppkey = l_suppkey and s_nationkey = c_nationkey
        join nation on n_nationkey = s_nationkey join region on r_regionkey = n_regionkey
      where ${during('o_orderdate', '1994-01-01', '1994-12-31')} and r_name = 'ASIA'
      group by 1 order by paid desc, 1`,
    'what small discounts cost': `
      select sum(l_discount * l_extendedprice) as forgone
      from lineitem
      where ${during('l_shipdate', '1994-01-01', '1994-12-31')} and l_quantity < 24 and l_discount between 0.05 and 0.07`,
    'trade between two nations': `
      select seller.n_name as sold_in, buyer.n_name as bought_in, extract(year from l_shipdate) as shipped, sum(${PAID}) as paid
      from lineitem join supplier on s_suppkey = l_suppkey join nation seller on seller.n_nationkey = s_nationkey
        join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
        join nation buyer on buyer.n_nationkey = c_nationkey
      where ${during('l_shipdate', '1995-01-01', '1996-12-31')}
        and (seller.n_name = 'FRANCE' and buyer.n_name = 'GERMANY' or seller.n_name = 'GERMANY' and buyer.n_name = 'FRANCE')
      group by 1, 2, 3 order by 1, 2, 3`,
    "a nation's share of a market": `
      with sales as (
        select extract(year from o_orderdate) as ordered, seller.n_name as sold_in, ${PAID} as paid
        from lineitem join part on p_partkey = l_partkey
          join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
          join nation buyer on buyer.n_nationkey = c_nationkey join region on r_regionkey = buyer.n_regionkey
          join supplier on s_suppkey = l_suppkey join nation seller on seller.n_nationkey = s_nationkey
        where p_type = 'ECONOMY ANODIZED STEEL' and r_name = 'AMERICA' and ${during('o_orderdate', '1995-01-01', '1996-12-31')})
      select ordered, coalesce(sum(paid) filter (where sold_in = 'BRAZIL'), 0) / sum(paid) as portion
      from sales group by 1 order by 1`,
    'profit on green parts': `
      select n_name, extract(year from o_orderdate) as ordered, sum(${PAID} - l_quantity * ps_supplycost) as profit
      from lineitem join part on p_partkey = l_partkey join partsupp on ps_partkey = l_partkey and ps_suppkey = l_suppkey
        join orders on o_orderkey = l_orderkey join supplier on s_suppkey = l_suppkey join nation on n_nationkey = s_nationkey
      where p_name like '%green%'
      group by 1, 2 order by 1, 2 desc`,
    'who returns the most': `
      select c_custkey, c_name, n_name, c_address, c_phone, c_acctbal, c_comment, sum(${PAID}) as returned
      from lineitem join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
        join nation on n_nationkey = c_nationkey
      where l_returnflag = 'R' and ${during('o_orderdate', '1993-10-01', '1993-12-31')}
      group by 1, 2, 3, 4, 5, 6, 7 order by returned desc, 1 limit 20`,
    'the parts that make up much of a stock': `
      with stock as (
        select ps_partkey, ps_availqty * ps_supplycost as worth
        from partsupp join supplier on s_suppkey = ps_suppkey join nation on n_nationkey = s_nationkey
        where n_name = 'GERMANY')
      select ps_partkey, sum(worth) as total
      from stock group by 1 having sum(worth) * ${Math.round(10_000 * scale)} > (select sum(worth) from stock)
      order by total desc, 1`,
    'delays of cheap ways to ship': `
      select l_shipmode, count(*) filter (where o_orderpriority in ('1-URGENT', '2-HIGH')) as pressing,
        count(*) filter (where o_orderpriority not in ('1-URGENT', '2-HIGH')) as other
      from lineitem join orders on o_orderkey = l_orderkey
      where ${during('l_receiptdate', '1994-01-01', '1994-12-31')} and l_shipmode in ('MAIL', 'SHIP')
        and l_shipdate < l_commitdate and l_receiptdate > l_commitdate
      group by 1 order by 1`,
    'customers by their number of orders': `
      with counted as (
        select count(o_orderkey) as placed
        from customer left join orders on o_custkey = c_custkey and o_comment not like '%special%requests%'
        group by c_custkey)
      select placed, count(*) as customers from counted group by 1 order by 2 desc, 1 desc`,
    'the share of promoted parts': `
      select 100 * sum(${PAID}) filter (where p_type like 'PROMO%') / sum(${PAID}) as promoted
      from lineitem join part on p_partkey = l_partkey
      where ${during('l_shipdate', '1995-09-01', '1995-09-30')}`,
    'the best supplier of a quarter': `
      with earned as (
        select l_suppkey, sum(${PAID}) as paid
        from lineitem where ${during('l_shipdate', '1996-01-01', '1996-03-31')} group by 1)
      select s_suppkey, s_name, s_address, s_phone, paid
      from earned join supplier on s_suppkey = l_suppkey
      where paid = (select max(paid) from earned) order by 1`,
    'suppliers without complaints, by kind of part': `
      select p_brand, p_type, p_size, count(distinct ps_suppkey) as suppliers
      from partsupp join part on p_partkey = ps_partkey
      where p_size in (3, 9, 14, 19, 23, 36, 45, 49) and p_brand != 'Brand#45' and p_type not like 'MEDIUM POLISHED%'
        and ps_suppkey not in (select s_suppkey from supplier where s_comment like '%Customer%Complaints%')
      group by 1, 2, 3 order by suppliers desc, 1, 2, 3`,
    'what very small orders bring in a year': `
      select sum(item.l_extendedprice) / 7 as yearly
      from lineitem item join part on p_partkey = item.l_partkey
      where p_container = 'MED BOX' and p_brand = 'Brand#23'
        and item.l_quantity * 5 < (select avg(other.l_quantity) from lineitem other where other.l_partkey = p_partkey)`,
    'very large orders': `
      select o_totalprice, o_orderdate, o_orderkey, c_custkey, c_name, sum(l_quantity) as units
      from lineitem join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
      where o_orderkey in (select l_orderkey from lineitem group by 1 having sum(l_quantity) > 300)
      group by 1, 2, 3, 4, 5 order by 1 desc, 2, 3 limit 100`,
    'three kinds of parts, flown and handed over': `
      select sum(${PAID}) as paid
      from lineitem join part on p_partkey = l_partkey
      where l_shipinstruct = 'DELIVER IN PERSON' and l_shipmode in ('AIR', 'REG AIR') and (
        p_brand = 'Brand#12' and p_size <= 5 and l_quantity between 1 and 11
          and p_container in ('SM BOX', 'SM CASE', 'SM PACK', 'SM PKG')
        or p_brand = 'Brand#23' and p_size <= 10 and l_quantity between 10 and 20
          and p_container in ('MED BAG', 'MED BOX', 'MED PACK', 'MED PKG')
        or p_brand = 'Brand#34' and p_size <= 15 and l_quantity between 20 and 30
          and p_container in ('LG BOX', 'LG CASE', 'LG PACK', 'LG PKG'))`,
    'suppliers with too much in stock': `
      select s_name, s_address
      from supplier join nation on n_nationkey = s_nationkey
      where n_name = 'CANADA' and s_suppkey in (
        select ps_suppkey from partsupp join part on p_partkey = ps_partkey
        where p_name like 'forest%' and 2 * ps_availqty > (
          select sum(l_quantity) from lineitem
          where ${during('l_shipdate', '1994-01-01', '1994-12-31')} and l_suppkey = ps_suppkey and l_partkey = ps_partkey))
      order by 1`,
    'suppliers who alone were late': `
      select s_name, count(*) as delays
      from lineitem own join supplier on s_suppkey = own.l_suppkey join nation on n_nationkey = s_nationkey
        join orders on o_orderkey = own.l_orderkey
      where n_name = 'SAUDI ARABIA' and o_orderstatus = 'F' and own.l_receiptdate > own.l_commitdate
        and exists (select 1 from lineitem other where other.l_orderkey = own.l_orderkey and other.l_suppkey != own.l_suppkey)
        and not exists (
          select 1 from lineitem late
          where late.l_orderkey = own.l_orderkey and late.l_suppkey != own.l_suppkey and late.l_receiptdate > late.l_commitdate)
      group by 1 order by delays desc, 1 limit 100`,
    'rich customers who never ordered': `
      select substring(c_phone, 1, 2) as dialling_code, count(*) as customers, sum(c_acctbal) as balance
      from customer
      where ${DIALLING_CODES} and not exists (select 1 from orders where o_custkey = c_custkey)
        and c_acctbal > (select avg(c_acctbal) from customer where ${DIALLING_CODES} and c_acctbal > 0)
      group by 1 order by 1`,
  }
  return Object.entries(texts).map(([about, sql], at) => ({ number: at + 1, about, sql }))
}
