# shellcheck shell=bash
# The results of scripts/test.sh, which --resume and the table of --all read; sourced, not run.
#
# A line has these fields, with tabs between them: the product's checksum, the part, its result, the commit and the seconds.

results=.build/test-results.tsv results_max=10000

# Only the results for the product in the working directory count. Tests and the manual are no part of the product.
open_results() {
    product=$(find Package.swift Sources scripts/{debian,systemd,release.profdata} -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum |
        sha256sum | cut -c 1-12)
    commit=$(git describe --always --dirty=+ --exclude '*' 2>/dev/null || echo unknown)
    mkdir -p .build
    touch $results
    tail -n $results_max $results >$results.$$
    mv $results.$$ $results
}

# usage: record_result PART STATUS SECONDS
record_result() {
    local result
    case $2 in 0) result=passed ;; 77) result=skipped ;; *) result=failed ;; esac
    printf '%s\t%s\t%s\t%s\t%s\n' "$product" "$1" $result "$commit" "$3" >>$results
}

# usage: has_passed PART   Only its last result counts.
has_passed() { key=$product$'\t'$1 awk -F '\t' '$1 FS $2 == ENVIRON["key"] { last = $3 } END { exit last != "passed" }' $results; }

# Prints a row for each tier, from the last result of each of its parts.
show_results() {
    awk -F '\t' -v product="$product" '
        function add(list, word) { return index(" " list " ", " " word " ") ? list : list (list == "" ? "" : " ") word }
        $1 "" != product { next }
        !($2 in result) { parts[++count] = $2 }
        { failures[$2] += $3 == "failed"; result[$2] = $3; commit[$2] = $4; seconds[$2] = $5 }
        END {
            for (number = 1; number <= count; number++) {
                part = tier = parts[number]
                sub(/:.*/, "", tier)
                if (!total[tier]++) tiers[++tier_count] = tier
                time[tier] += seconds[part]
                if (result[part] == "passed") {
                    passed[tier]++
                    commits[tier] = add(commits[tier], commit[part])
                    if (failures[part]) remarks[tier] = remarks[tier] "; " part " needed another run"
                } else {
                    remarks[tier] = remarks[tier] "; " part " " toupper(result[part])
                }
            }
            format = "%-15s %-13s %7s  %-18s %s\n"
            printf format, "tier", "parts passed", "minutes", "on commit", "remarks"
            for (number = 1; number <= tier_count; number++) {
                tier = tiers[number]
                printf format, tier, passed[tier] + 0 " of " total[tier], int(time[tier] / 60 + 0.5), commits[tier], substr(remarks[tier], 3)
            }
        }' $results
}
