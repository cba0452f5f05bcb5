# The scenario of all driver programs, with Perl's DBD::mysql and DBD::MariaDB.
use strict; use warnings; use utf8; use DBI;
binmode STDOUT, ':utf8';
my ($port, $user, $password, $database) = @ARGV;
for my $driver ('mysql', 'MariaDB') {
    my $unicode = $driver eq 'mysql' ? 'mysql_enable_utf8mb4=1' : '';
    my $db = DBI->connect("dbi:$driver:database=$database;host=127.0.0.1;port=$port;$unicode", $user, $password,
        { RaiseError => 1, PrintError => 0, AutoCommit => 1 });
    for my $prepares (0, 1) {
        my $option = lc($driver) . '_server_prepare';
        my $table = "dbi_${driver}_$prepares";
        $db->do("CREATE TABLE $table (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, n DECIMAL(10,2), d DATETIME(6))");
        my $insert = $db->prepare("INSERT INTO $table (t, n, d) VALUES (?, ?, ?)", { $option => $prepares });
        for my $row (['é☃', '12.50', '2026-01-02 03:04:05.678901'], [undef, undef, undef]) {
            my $count = $insert->execute(@$row);
            print "inserted ", $db->last_insert_id(undef, undef, $table, 'id'), " $count\n";
        }
        my $read = $db->prepare("SELECT id, t, n, d FROM $table WHERE id >= ? ORDER BY id", { $option => $prepares });
        $read->execute(1);
        while (my $row = $read->fetchrow_arrayref) { print join('|', map { defined $_ ? $_ : '-' } @$row), "\n" }
        $db->begin_work; $db->do("INSERT INTO $table (t) VALUES ('gone')"); $db->rollback;
        $db->begin_work; $db->do("INSERT INTO $table (t) VALUES ('kept')"); $db->commit;
        print "rows ", $db->selectrow_array("SELECT COUNT(*) FROM $table"), "\n";
        eval { $db->do("INSERT INTO $table (t) VALUES ('kept')") };
        print "error ", $db->err, " ", $db->state, "\n";
    }
    $db->disconnect;
}
