-- Words whose order or case differs between the releases. `libc` has the default collation of the database.
SET ROLE lab;
CREATE TABLE words (
    id serial PRIMARY KEY,
    libc text CONSTRAINT words_libc UNIQUE,
    icu text COLLATE "en-x-icu",
    folded text COLLATE "C.utf8"
);
CREATE INDEX words_icu ON words (icu);
CREATE UNIQUE INDEX words_lower ON words (lower(folded));
-- Both releases sort C.UTF-8 alike.
CREATE INDEX words_plain ON words (folded);

-- U+00E4 follows z in the altered locale. ICU 76 sorts U+2019 like an apostrophe, and glibc 2.41 has a lower case for U+A7CB.
CREATE FUNCTION add_word(n int) RETURNS void LANGUAGE sql AS $$
    INSERT INTO words (libc, icu, folded)
    SELECT (ARRAY['a', U&'\00E4', 'z'])[n % 3 + 1] || tail, (ARRAY['a''', U&'a\2019'])[n % 2 + 1] || tail, U&'\A7CB' || tail
    FROM md5(random()::text) tail
$$;
SELECT count(add_word(n)) FROM generate_series(1, 2000) n;

-- Returns the indexes that give a wrong result on this server. On a primary, it also adds a word, and tries to add a duplicate.
CREATE FUNCTION wrong_indexes() RETURNS text LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    word words;
    wrong text[] := '{}';
BEGIN
    FOR word IN SELECT * FROM words WHERE id = ANY (ARRAY(SELECT generate_series(1, 2000, 101))) LOOP
        wrong := wrong || ARRAY[
            (SELECT 'words_libc' FROM words WHERE libc = word.libc HAVING count(*) <> 1),
            (SELECT 'words_icu' FROM words WHERE icu = word.icu HAVING count(*) <> 1),
            (SELECT 'words_lower' FROM words WHERE lower(folded) = lower(word.folded) HAVING count(*) <> 1),
            (SELECT 'words_plain' FROM words WHERE folded = word.folded HAVING count(*) <> 1)];
        IF NOT pg_is_in_recovery() THEN
            INSERT INTO words (libc) VALUES (word.libc) ON CONFLICT DO NOTHING;
            wrong := wrong || CASE WHEN FOUND THEN 'duplicate' END;
        END IF;
    END LOOP;
    IF NOT pg_is_in_recovery() THEN
        PERFORM add_word((random() * 5)::int);
    END IF;
    RETURN (SELECT string_agg(DISTINCT name, ',' ORDER BY name) FROM unnest(wrong) name);
END $$;

CREATE TABLE ranges (word text) PARTITION BY RANGE (word);
CREATE TABLE ranges_low PARTITION OF ranges FOR VALUES FROM (MINVALUE) TO ('m');
CREATE TABLE ranges_high PARTITION OF ranges FOR VALUES FROM ('m') TO (MAXVALUE);
INSERT INTO ranges VALUES ('b'), ('x');

-- While the file exists, the cluster cannot finish the rebuild of this index. A side copy can.
RESET ROLE;
CREATE FUNCTION hold(word text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    WHILE current_setting('data_directory') = '/var/lib/postgresql/15/lab' AND (pg_stat_file('/mnt/shared/hold', true)).size = 0 LOOP
        PERFORM pg_sleep(0.1);
    END LOOP;
    RETURN word;
END $$;
CREATE TABLE held AS SELECT 'word' AS word;
CREATE INDEX ON held (hold(word));
