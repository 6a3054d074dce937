-- The tables of the guide's examples, with what makes a repair hard. The schema `expected` gets every change except the mistakes.
CREATE TYPE state AS ENUM ('open', 'paid');
CREATE TABLE customers (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY);
CREATE TABLE orders (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    customer int NOT NULL DEFAULT 1 REFERENCES customers,
    placed date NOT NULL DEFAULT '2030-01-01',
    price int NOT NULL,
    tax int GENERATED ALWAYS AS (price / 10) STORED,
    state state NOT NULL DEFAULT 'open',
    note text,
    created timestamptz
) PARTITION BY HASH (id);
CREATE TABLE orders_0 PARTITION OF orders FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE orders_1 PARTITION OF orders FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.created = clock_timestamp(); RETURN NEW; END$$;
CREATE TRIGGER stamp BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE TABLE items (id serial PRIMARY KEY, order_id bigint NOT NULL REFERENCES orders ON DELETE CASCADE);
CREATE TABLE gifts (wrapping text NOT NULL, FOREIGN KEY (order_id) REFERENCES orders ON DELETE CASCADE) INHERITS (items);
CREATE INDEX ON items (order_id);
CREATE INDEX ON gifts (order_id);
CREATE VIEW turnover AS SELECT placed, sum(price) FROM orders GROUP BY placed;
CREATE VIEW best_day AS SELECT max(sum) FROM turnover;
CREATE PUBLICATION sales FOR TABLE orders;
ALTER TABLE orders OWNER TO lab;
GRANT SELECT ON orders, turnover TO app;

INSERT INTO customers DEFAULT VALUES;
INSERT INTO orders (placed, price, note)
SELECT date '2028-01-01' + n % 730, n, E'it''s\n\\.\nSELECT pg_catalog.setval(' FROM generate_series(1, 2000) n;
INSERT INTO items (order_id) SELECT id FROM orders;
INSERT INTO gifts (order_id, wrapping) SELECT id, 'red' FROM orders WHERE id % 3 = 0;

CREATE SCHEMA expected;
CREATE TABLE expected.order_rows AS SELECT id, to_jsonb(orders) AS content FROM orders;
CREATE TABLE expected.item_rows AS SELECT order_id, to_jsonb(items) AS content FROM ONLY items UNION ALL SELECT order_id, to_jsonb(gifts) FROM gifts;
CREATE INDEX ON expected.order_rows (id);
CREATE INDEX ON expected.item_rows (order_id);
CREATE TABLE expected.stop ();
CREATE TABLE expected.steps (step int);

-- The rows that are missing, wrong or duplicated. A view would be dropped with the tables.
CREATE FUNCTION expected.differences() RETURNS SETOF jsonb LANGUAGE sql AS $$
    WITH actual AS (SELECT to_jsonb(orders) FROM orders UNION ALL SELECT to_jsonb(items) FROM ONLY items UNION ALL SELECT to_jsonb(gifts) FROM gifts),
        wanted AS (SELECT content FROM expected.order_rows UNION ALL SELECT content FROM expected.item_rows)
    (TABLE wanted EXCEPT ALL TABLE actual) UNION ALL (TABLE actual EXCEPT ALL TABLE wanted)
$$;

-- Each transaction locks one order at most, so it cannot deadlock with a mistake or a repair.
CREATE PROCEDURE expected.write() LANGUAGE plpgsql AS $$
DECLARE
    chosen bigint;
BEGIN
    FOR step IN 1..200000 LOOP
        EXIT WHEN EXISTS (SELECT FROM expected.stop);
        BEGIN
            chosen = 1 + step * 37 % 2000;
            IF step % 4 = 0 THEN
                WITH new AS (INSERT INTO orders (price) VALUES (step) RETURNING id, to_jsonb(orders))
                INSERT INTO expected.order_rows TABLE new RETURNING id INTO chosen;
                WITH new AS (INSERT INTO gifts (order_id, wrapping) VALUES (chosen, 'blue') RETURNING order_id, to_jsonb(gifts))
                INSERT INTO expected.item_rows TABLE new;
            ELSIF step % 4 = 1 THEN
                UPDATE orders SET note = step WHERE id = chosen;
                UPDATE expected.order_rows SET content = content || jsonb_build_object('note', step::text) WHERE id = chosen AND FOUND;
            ELSIF step % 4 = 2 THEN
                UPDATE orders SET price = step WHERE id = chosen;
                UPDATE expected.order_rows SET content = content || jsonb_build_object('price', step, 'tax', step / 10) WHERE id = chosen AND FOUND;
            ELSE
                -- The oldest of the writer's own orders, so that some date from before a mistake and are deleted after it.
                DELETE FROM orders WHERE step % 8 = 3 AND id = (SELECT min(id) FROM orders WHERE id > 2000) RETURNING id INTO chosen;
                DELETE FROM expected.order_rows WHERE id = chosen;
                DELETE FROM expected.item_rows WHERE order_id = chosen;
            END IF;
        EXCEPTION WHEN undefined_table THEN
        END;
        INSERT INTO expected.steps VALUES (step);
        COMMIT;
        PERFORM pg_sleep(0.02);
        COMMIT;
    END LOOP;
END$$;
